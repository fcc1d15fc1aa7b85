package authorized

import (
	"net/netip"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestWhichLinesAdmitACertificate(t *testing.T) {
	own, ownText := key(t, 'a')
	ca, caText := key(t, 'c')
	certify := func(principals ...string) ssh.PublicKey {
		return &ssh.Certificate{Key: own, CertType: ssh.UserCert, ValidPrincipals: principals, SignatureKey: ca, Signature: &ssh.Signature{Format: ca.Type()}}
	}
	for name, test := range map[string]struct {
		line   string
		key    ssh.PublicKey
		admits bool
	}{
		"the user's name":        {"cert-authority " + caText, certify("ops", "core"), true},
		"another name":           {"cert-authority " + caText, certify("ops"), false},
		"no name":                {"cert-authority " + caText, certify(), false},
		"a listed principal":     {`cert-authority,principals="a,ops" ` + caText, certify("ops"), true},
		"an unlisted user":       {`cert-authority,principals="ops" ` + caText, certify("core"), false},
		"an empty principal":     {`cert-authority,principals="" ` + caText, certify(""), false},
		"the CA's own key":       {"cert-authority " + caText, ca, false},
		"a CA that is a key":     {caText, certify("core"), false},
		"the certified key":      {ownText, certify("core"), false},
		"principals without one": {`principals="ops" ` + ownText, own, false},
	} {
		if _, err := (Login{User: "core"}).Find([]byte(test.line), test.key); (err == nil) != test.admits {
			t.Errorf("%s: %v", name, err)
		}
	}
	if Check(string(ssh.MarshalAuthorizedKey(certify("core")))) == nil {
		t.Error("a certificate counts as a line of authorized_keys")
	}
}

func TestAnExcludedHostNameAdmitsNobodyWithUseDNS(t *testing.T) {
	own, text := key(t, 'a')
	for from, excludesName := range map[string]bool{"*,!a.example": true, "*,a.example": false, "*,!10.9.*": false, "*,!fd00::/8": false} {
		for _, useDNS := range []bool{false, true} {
			login := Login{From: netip.MustParseAddr("10.1.2.3"), UseDNS: useDNS}
			_, err := login.Find([]byte(`from="`+from+`" `+text), own)
			if refuses := useDNS && excludesName; (err != nil) != refuses {
				t.Errorf("%s, UseDNS %t: %v", from, useDNS, err)
			}
		}
	}
}

func TestOnlyAListedPrincipalIsAdmitted(t *testing.T) {
	for text, admits := range map[string]bool{"other\nteam # why": true, "other": false, "# team": false, "team other": false, "no-fun team\nteam": false} {
		if _, err := (Login{}).FindPrincipal([]byte(text), []string{"a", "team"}); (err == nil) != admits {
			t.Errorf("%q: %v", text, err)
		}
	}
}
