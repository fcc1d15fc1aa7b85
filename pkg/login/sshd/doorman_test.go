package sshd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// A gate is a doorman in this process, over a directory with the one user ops.
type gate struct {
	*testing.T
	root string
	more []ssh.Signer // the keys that the client tries after the first
	mute []string     // words that the log must not have
}

func (g gate) try(err error) {
	g.Helper()
	if err != nil {
		g.Fatal(err)
	}
}

func newGate(t *testing.T) gate {
	g := gate{T: t, root: t.TempDir()}
	g.try(os.Chmod(g.root, 0o755)) // sshd distrusts what a umask of 002 leaves
	g.write("etc/passwd", fmt.Sprintf("ops:x:%d:%d::%s/home:/bin/sh\n", os.Getuid(), os.Getgid(), g.root))
	g.write("etc/group", "")
	return g
}

func (g gate) write(name, text string) {
	path := filepath.Join(g.root, name)
	g.try(os.MkdirAll(filepath.Dir(path), 0o755))
	g.try(os.WriteFile(path, []byte(text), 0o644))
}

func (g gate) newKey() ssh.Signer {
	_, private, err := ed25519.GenerateKey(nil)
	g.try(err)
	signer, err := ssh.NewSignerFromKey(private)
	g.try(err)
	return signer
}

func listing(key ssh.Signer) string { return string(ssh.MarshalAuthorizedKey(key.PublicKey())) }

func (g gate) certify(key, ca ssh.Signer, change func(*ssh.Certificate)) ssh.Signer {
	certificate := &ssh.Certificate{
		Key: key.PublicKey(), KeyId: "night-shift", Serial: 770123, CertType: ssh.UserCert,
		ValidPrincipals: []string{"ops", "team"}, ValidBefore: ssh.CertTimeInfinity,
	}
	if change != nil {
		change(certificate)
	}
	g.try(certificate.SignCert(rand.Reader, ca))
	signer, err := ssh.NewCertSigner(certificate, key)
	g.try(err)
	return signer
}

// expect logs in over the loopback, and checks the outcome and words of the log.
func (g gate) expect(key ssh.Signer, transport ssh.Config, isAdmitted bool, words ...string) *connection {
	g.Helper()
	var log strings.Builder
	s := &Server{Root: g.root, HostKeys: g.root + "/keys", Log: logrus.New()}
	s.Log.SetOutput(&log)
	_, err := s.Configure()
	g.try(err)
	_, err = s.LoadHostKeys()
	g.try(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	g.try(err)
	defer func() { _ = listener.Close() }()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		config := &ssh.ClientConfig{Config: transport, User: "ops", Auth: []ssh.AuthMethod{ssh.PublicKeys(append([]ssh.Signer{key}, g.more...)...)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()}
		if client, err := ssh.Dial("tcp", listener.Addr().String(), config); err == nil {
			_ = client.Wait()
		}
	}()
	conn, err := listener.Accept()
	g.try(err)
	d := &doorman{connection: &connection{server: s, log: logrus.NewEntry(s.Log), socket: conn, from: addressOf(conn.RemoteAddr())}}
	config, err := d.config()
	g.try(err)
	if _, _, _, err = ssh.NewServerConn(conn, config); err != nil {
		d.explain(err)
	}
	_ = conn.Close()
	<-ended
	if (err == nil) != isAdmitted {
		g.Errorf("admitted: %t\n%s", err == nil, log.String())
	}
	for _, word := range words {
		if !strings.Contains(log.String(), word) {
			g.Errorf("the log lacks %q:\n%s", word, log.String())
		}
	}
	for _, word := range g.mute {
		require.NotContains(g, log.String(), word)
	}
	return d.connection
}

func TestEverySourceOfKeysIsStrict(t *testing.T) {
	for _, file := range []string{
		"home/.ssh/authorized_keys", "etc/ssh/authorized_keys.d/ops", "run/credentials/@system/ssh.authorized_keys.ops", "etc/ssh/user_ca.pub",
	} {
		for _, loose := range []string{file, filepath.Dir(file)} {
			g := newGate(t)
			key := g.newKey()
			g.write(file, listing(key))
			if strings.HasSuffix(file, "_ca.pub") {
				key = g.certify(g.newKey(), key, nil)
			}
			g.expect(key, ssh.Config{}, true)
			g.try(os.Chmod(filepath.Join(g.root, loose), 0o757))
			g.expect(key, ssh.Config{}, false, "others can write to")
			g.try(os.Chmod(filepath.Join(g.root, loose), 0o757|os.ModeSticky))
			g.expect(key, ssh.Config{}, loose == "etc/ssh")
			g.write("etc/ssh/sshd_config", "StrictModes no\n")
			g.expect(key, ssh.Config{}, true)
		}
	}
}

func TestStrictModesEndAtTheHomeDirectoryOrAtTheTop(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.write("etc/passwd", fmt.Sprintf("ops:x:%d:%d::%s/users/ops:/bin/sh\n", os.Getuid(), os.Getgid(), g.root))
	g.write("users/ops/.ssh/authorized_keys", listing(key))
	g.try(os.Chmod(g.root+"/users", 0o777))
	s := g.expect(key, ssh.Config{}, true).server

	elsewhere := newGate(t)
	_, err := s.readStrictly(account.User{UID: uint32(os.Getuid())}, elsewhere.root+"/etc/passwd", 1<<20, true)
	require.NoError(t, err)
}

func TestOnlyRefusalsThatAnOperatorCanActOnAreWarnedOf(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.mute = []string{"refused a key that is listed", "ignored the file", "cannot look up a user"}
	g.expect(key, ssh.Config{}, false)
	g.expect(g.certify(key, g.newKey(), nil), ssh.Config{}, false, "refused a certificate")
	g.write("etc/ssh/sshd_config", "TrustedUserCAKeys none\n")
	ca := g.newKey()
	g.write("none", listing(ca))
	g.expect(g.certify(key, ca, nil), ssh.Config{}, false, "the CA is neither")
	g.write("etc/passwd", "")
	g.expect(key, ssh.Config{}, false)

	g.mute = nil
	g.try(os.Remove(g.root + "/etc/passwd"))
	g.expect(key, ssh.Config{}, false, "cannot look up a user")
}

func TestAKeyCommandDoesNotOverruleALineThatRefuses(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.write("home/.ssh/authorized_keys", `expiry-time="20200101" `+listing(key))
	g.write("listed", listing(key))
	g.write("etc/ssh/sshd_config", "AuthorizedKeysCommand /bin/cat "+g.root+"/listed\nAuthorizedKeysCommandUser ops\n")
	g.expect(key, ssh.Config{}, false, "refused a key that is listed")
}

func TestRefusalNamesFileAndLine(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.write("home/.ssh/authorized_keys", listing(g.newKey())+listing(g.newKey()))
	g.write("etc/ssh/authorized_keys.d/ops", `expiry-time="20200101" `+listing(key))
	g.expect(key, ssh.Config{}, false, "/etc/ssh/authorized_keys.d/ops: line 1 expired")
}

func TestCertAuthorityLines(t *testing.T) {
	g := newGate(t)
	ca, key := g.newKey(), g.newKey()
	identity := []string{"id=night-shift", "serial=770123", ssh.FingerprintSHA256(key.PublicKey()), ssh.FingerprintSHA256(ca.PublicKey())}
	for options, refusal := range map[string]string{
		"cert-authority":                     "",
		`cert-authority,principals="a,team"`: "",
		`cert-authority,principals="a"`:      "none of the principals",
		`cert-authority,from="192.0.2.1"`:    "does not allow the key from",
		`principals="team"`:                  "needs cert-authority",
		"restrict":                           "not the option cert-authority",
	} {
		g.write("home/.ssh/authorized_keys", options+" "+listing(ca))
		g.expect(g.certify(key, ca, nil), ssh.Config{}, refusal == "", append(identity, refusal)...)
	}
	g.write("home/.ssh/authorized_keys", "cert-authority "+listing(ca))
	g.expect(ca, ssh.Config{}, false, "only certificates")
	g.expect(g.certify(key, g.newKey(), nil), ssh.Config{}, false, "the CA is neither")
	for refusal, change := range map[string]func(*ssh.Certificate){
		"expired":                func(c *ssh.Certificate) { c.ValidBefore = 1 },
		"has type":               func(c *ssh.Certificate) { c.CertType = ssh.HostCert },
		"none of the principals": func(c *ssh.Certificate) { c.ValidPrincipals = []string{"team"} },
		"source-address":         func(c *ssh.Certificate) { c.CriticalOptions = map[string]string{"source-address": "192.0.2.1"} },
	} {
		g.expect(g.certify(key, ca, change), ssh.Config{}, false, append(identity, refusal)...)
	}
	g.write("etc/ssh/revoked", listing(ca))
	g.write("etc/ssh/sshd_config", "RevokedKeys /etc/ssh/revoked\n")
	g.expect(g.certify(key, ca, nil), ssh.Config{}, false, "revoked")
}

// An untouchedToken signs as a FIDO key does that nobody has touched: PROTOCOL.u2f.
type untouchedToken struct {
	public  ssh.PublicKey
	private ed25519.PrivateKey
}

func (u untouchedToken) PublicKey() ssh.PublicKey { return u.public }

func (u untouchedToken) Sign(_ io.Reader, data []byte) (*ssh.Signature, error) {
	application, digest, flagsAndCounter := sha256.Sum256([]byte("ssh:")), sha256.Sum256(data), make([]byte, 5)
	signed := append(append(application[:], flagsAndCounter...), digest[:]...)
	return &ssh.Signature{Format: ssh.KeyAlgoSKED25519, Blob: ed25519.Sign(u.private, signed), Rest: flagsAndCounter}, nil
}

func TestTouchIsWaivedOnlyIfAllAgree(t *testing.T) {
	g := newGate(t)
	public, private, err := ed25519.GenerateKey(nil)
	g.try(err)
	parsed, err := ssh.ParsePublicKey(ssh.Marshal(struct{ Type, Key, Application string }{ssh.KeyAlgoSKED25519, string(public), "ssh:"}))
	g.try(err)
	token, ca := untouchedToken{parsed, private}, g.newKey()
	waiving := g.certify(token, ca, func(c *ssh.Certificate) { c.Extensions = map[string]string{noTouch: ""} })
	g.write("etc/ssh/user_ca.pub", listing(ca))
	g.expect(waiving, ssh.Config{}, true)
	for _, options := range []string{"", "no-touch-required "} {
		g.write("home/.ssh/authorized_keys", options+listing(token))
		g.write("home/principals", options+"team\n")
		g.write("etc/ssh/sshd_config", "AuthorizedPrincipalsFile principals\n")
		g.expect(token, ssh.Config{}, options != "")
		g.expect(waiving, ssh.Config{}, options != "")
		g.expect(g.certify(token, ca, nil), ssh.Config{}, false, "presence")
	}
	g.write("etc/ssh/sshd_config", "PubkeyAuthOptions touch-required\n")
	g.expect(token, ssh.Config{}, false)

	g.write("etc/ssh/sshd_config", "")
	g.write("home/.ssh/authorized_keys", "cert-authority "+listing(ca))
	g.expect(g.certify(g.newKey(), ca, func(c *ssh.Certificate) { c.Extensions = map[string]string{noTouch: ""} }), ssh.Config{}, true)
}

func TestExcludedHostNameUnderUseDNS(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.write("home/.ssh/authorized_keys", `from="*,!localhost" `+listing(key))
	g.expect(key, ssh.Config{}, true)
	g.write("etc/ssh/sshd_config", "UseDNS yes\n")
	g.expect(key, ssh.Config{}, false, "excludes a host name")
}

func TestNegotiation(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.expect(key, ssh.Config{}, false, "refused a login", "not listed", ssh.FingerprintSHA256(key.PublicKey()))
	g.write("home/.ssh/authorized_keys", listing(key))
	counter := []string{ssh.CipherAES256CTR}
	g.expect(key, ssh.Config{Ciphers: counter, MACs: []string{ssh.HMACSHA256}}, true)
	g.expect(key, ssh.Config{Ciphers: counter, MACs: []string{ssh.HMACSHA1}}, false, "client=hmac-sha1", `server="hmac-sha2-256-etm`)
}
