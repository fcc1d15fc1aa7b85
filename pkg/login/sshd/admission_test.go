package sshd

import (
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const (
	settingsFile = "etc/ssh/sshd_config"
	ownKeys      = "home/.ssh/authorized_keys"
)

func TestWhatRefusesAListedKey(t *testing.T) {
	account := func(shell string) string { return fmt.Sprintf("ops:x:%d:%d::/:%s\n", os.Getuid(), os.Getgid(), shell) }
	for _, c := range []struct{ file, text, refusal string }{
		{settingsFile, "DenyUsers other\nAllowUsers o*@127.0.0.0/8\nAllowGroups staff\nDenyGroups other", ""},
		{settingsFile, "Match User other\nRefuseConnection yes", ""},
		{settingsFile, "DenyUsers ops", "DenyUsers"},
		{settingsFile, "AllowUsers other", "AllowUsers"},
		{settingsFile, "AllowUsers ops@192.0.2.1", "AllowUsers"},
		{settingsFile, "DenyGroups staff", "DenyGroups"},
		{settingsFile, "AllowGroups other", "AllowGroups"},
		{settingsFile, "Match Group staff\nPubkeyAuthentication no", "PubkeyAuthentication"},
		{settingsFile, "Match Address 127.0.0.1\nRefuseConnection yes", "RefuseConnection"},
		{settingsFile, "PubkeyAcceptedAlgorithms rsa-sha2-512", "PubkeyAcceptedAlgorithms"},
		{settingsFile, "ChrootDirectory /tmp", "must belong to root"},
		{settingsFile, "RevokedKeys /etc/ssh/authorized_keys.d/ops", "the key is revoked"},
		{settingsFile, "RevokedKeys /etc/ssh/missing", "missing"},
		{"etc/shadow", "ops:!::::::1:\n", "account has expired"},
		{"etc/shadow", "ops:hash:1:0:1::1::\n", "password has expired"},
		{"etc/passwd", account("/missing"), "not executable"},
		{"etc/passwd", account("/etc/passwd"), "not executable"},
		{"etc/passwd", account("/etc"), "not executable"},
		{"etc/passwd", "", "refused"},
	} {
		t.Run(c.text, func(t *testing.T) {
			g := newGate(t)
			key := g.newKey()
			g.write("etc/ssh/authorized_keys.d/ops", listing(key))
			g.write("etc/group", "staff:x:64000:ops\n")
			g.write(c.file, c.text)
			g.expect(key, ssh.Config{}, c.refusal == "", c.refusal)
		})
	}
}

func TestRootNeedsPermitRootLogin(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	for _, c := range []struct {
		uid              int
		setting, options string
		isAdmitted       bool
	}{
		{0, "prohibit-password", "", true}, {0, "no", "", false}, {64000, "no", "", true},
		{0, "forced-commands-only", "", false}, {0, "forced-commands-only", `command="true" `, true},
	} {
		g.write("etc/passwd", fmt.Sprintf("ops:x:%d:0::/:/bin/sh\n", c.uid))
		g.write(settingsFile, "StrictModes no\nPermitRootLogin "+c.setting)
		g.write("etc/ssh/authorized_keys.d/ops", c.options+listing(key))
		g.expect(key, ssh.Config{}, c.isAdmitted)
	}
}

func TestShortRSAKey(t *testing.T) {
	g := newGate(t)
	private, err := rsa.GenerateKey(rand.Reader, 1024)
	g.try(err)
	key, err := ssh.NewSignerFromKey(private)
	g.try(err)
	g.write(ownKeys, listing(key))
	for _, bits := range []string{"1024", "1025"} {
		g.write(settingsFile, "RequiredRSASize "+bits)
		g.expect(key, ssh.Config{}, bits == "1024")
	}
}

// granted describes the rights of a login.
func (c *connection) granted() string {
	var words []string
	for i, has := range []bool{c.rights.Terminal, c.rights.Forwarding, c.rights.Agent} {
		if has {
			words = append(words, []string{"terminal", "forwarding", "agent"}[i])
		}
	}
	return strings.TrimSpace(strings.Join(words, " ") + " " + c.rights.Command)
}

func TestEachSourceOnlyTakesRightsAway(t *testing.T) {
	g := newGate(t)
	key, ca := g.newKey(), g.newKey()
	all := map[string]string{"permit-pty": "", "permit-port-forwarding": "", "permit-agent-forwarding": ""}
	certificate := func(without, command string) ssh.Signer {
		return g.certify(key, ca, func(c *ssh.Certificate) {
			c.Extensions = maps.Clone(all)
			delete(c.Extensions, without)
			if command != "" {
				c.CriticalOptions = map[string]string{"force-command": command}
			}
		})
	}
	for _, c := range []struct {
		key               ssh.Signer
		options, settings string
		want              string
	}{
		{key, "", "", "terminal forwarding agent"},
		{key, "restrict", "", ""},
		{key, `restrict,pty,command="listed"`, "", "terminal listed"},
		{key, `command="listed"`, "ForceCommand forced\nDisableForwarding yes", "terminal forced"},
		{key, "", "PermitTTY no\nAllowAgentForwarding no", "forwarding"},
		{certificate("", ""), "", "", "terminal forwarding agent"},
		{certificate("permit-pty", ""), "", "", "forwarding agent"},
		{certificate("permit-port-forwarding", ""), "", "", "terminal agent"},
		{certificate("permit-agent-forwarding", "signed"), "", "", "terminal forwarding signed"},
		{certificate("", ""), "", "TrustedUserCAKeys /" + ownKeys, "terminal forwarding agent"},
		{certificate("", ""), "restrict", "", ""},
	} {
		line := c.options + " " + listing(key)
		if c.key != key {
			line = strings.Trim("cert-authority,"+c.options, ",") + " " + listing(ca)
		}
		if strings.HasPrefix(c.settings, "TrustedUserCAKeys") {
			line = listing(ca)
		}
		g.write(ownKeys, line)
		g.write(settingsFile, c.settings)
		if got := g.expect(c.key, ssh.Config{}, true).granted(); got != c.want {
			t.Errorf("%s with %q and %q gets %q, want %q", c.key.PublicKey().Type(), c.options, c.settings, got, c.want)
		}
	}
	g.write(ownKeys, `cert-authority,command="listed" `+listing(ca))
	g.expect(certificate("", "signed"), ssh.Config{}, false)
}

func TestWhichCertificatesATrustedCAAdmits(t *testing.T) {
	g := newGate(t)
	key, ca, restricted := g.newKey(), g.newKey(), g.newKey()
	g.write("etc/ssh/user_ca.pub", "restrict "+listing(restricted)+listing(ca))
	g.expect(g.certify(key, ca, nil), ssh.Config{}, true)
	g.expect(g.certify(key, restricted, nil), ssh.Config{}, false, "the CA is neither")
	g.expect(g.certify(key, g.newKey(), nil), ssh.Config{}, false, "the CA is neither")
	g.expect(ca, ssh.Config{}, false)
	option := func(name, value string) func(*ssh.Certificate) {
		return func(c *ssh.Certificate) { c.CriticalOptions = map[string]string{name: value} }
	}
	g.expect(g.certify(key, ca, option("source-address", "127.0.0.0/8")), ssh.Config{}, true)
	for refusal, change := range map[string]func(*ssh.Certificate){
		"is not among":           func(c *ssh.Certificate) { c.ValidPrincipals = []string{"team"} },
		"not yet valid":          func(c *ssh.Certificate) { c.ValidAfter = 1 << 40 },
		"unsupported critical":   option("unknown", "x"),
		"force-command is empty": option("force-command", ""),
		"is malformed":           option("source-address", "127.0.0.1/8"),
		"::ffff:127.0.0.1":       option("source-address", "::ffff:127.0.0.1"),
	} {
		g.expect(g.certify(key, ca, change), ssh.Config{}, false, refusal)
	}
	edited := g.certify(key, ca, func(c *ssh.Certificate) { c.ValidPrincipals = []string{"team"} })
	edited.PublicKey().(*ssh.Certificate).ValidPrincipals = []string{"ops"}
	g.expect(edited, ssh.Config{}, false, "signature does not verify")
	edited.PublicKey().(*ssh.Certificate).ValidPrincipals = nil
	g.expect(edited, ssh.Config{}, false, "has no principal")

	g.write(settingsFile, "AuthorizedPrincipalsFile principals")
	g.expect(g.certify(key, ca, nil), ssh.Config{}, false)
	g.write("home/principals", "other\n")
	g.expect(g.certify(key, ca, nil), ssh.Config{}, false)
	g.write(settingsFile, "CASignatureAlgorithms rsa-sha2-512")
	g.expect(g.certify(key, ca, nil), ssh.Config{}, false, "the CA signed with")
}

func TestTwoKeysAreTwo(t *testing.T) {
	g := newGate(t)
	first, second, ca := g.newKey(), g.newKey(), g.newKey()
	g.write(ownKeys, "no-pty "+listing(first)+"no-agent-forwarding "+listing(second)+"cert-authority "+listing(ca))
	g.write(settingsFile, "AuthenticationMethods publickey,publickey")
	g.expect(first, ssh.Config{}, false, "accepted one of several keys")
	g.expect(g.certify(first, ca, nil), ssh.Config{}, false, "asks for another key")

	// The library's client offers its first key again, and then goes on to the next.
	g.more = []ssh.Signer{g.certify(first, ca, nil)}
	g.expect(first, ssh.Config{}, false, "asks for another key")
	g.more = []ssh.Signer{second}
	if got := g.expect(first, ssh.Config{}, true).granted(); got != "forwarding" {
		t.Errorf("the two keys get %q", got)
	}
}

func TestMaxAuthTries(t *testing.T) {
	g := newGate(t)
	listed := g.newKey()
	g.write(ownKeys, listing(listed))
	g.more = []ssh.Signer{g.newKey(), listed}
	for _, tries := range []string{"2", "3"} {
		g.write(settingsFile, "MaxAuthTries "+tries)
		g.expect(g.newKey(), ssh.Config{}, tries == "3")
	}
}

func TestKeyCommand(t *testing.T) {
	need.Root(t)
	g := newGate(t)
	key, ca := g.newKey(), g.newKey()
	g.write("keys-of-ops", listing(key))
	g.write("principals-of-night-shift", "team\n")
	g.write("etc/ssh/user_ca.pub", listing(ca))
	g.try(os.WriteFile(g.root+"/writable", []byte("#!/bin/sh\ncat \"$1\"\n"), 0o755))
	g.try(os.Chmod(g.root+"/writable", 0o777))
	configure := func(kind, command string) {
		g.write(settingsFile, fmt.Sprintf("Authorized%sCommand %s\nAuthorized%[1]sCommandUser ops\n", kind, command))
	}
	configure("Keys", "/bin/cat "+g.root+"/keys-of-%u")
	g.expect(key, ssh.Config{}, true)
	g.expect(g.newKey(), ssh.Config{}, false)
	configure("Keys", "/bin/cat "+g.root+"/keys-of-%u /missing")
	g.expect(key, ssh.Config{}, false, "exit status 1")
	configure("Keys", g.root+"/writable "+g.root+"/keys-of-%u")
	g.expect(key, ssh.Config{}, false, "must belong to root")

	configure("Principals", "/bin/cat "+g.root+"/principals-of-%i")
	g.expect(g.certify(key, ca, nil), ssh.Config{}, true)
	g.expect(g.certify(key, ca, func(c *ssh.Certificate) { c.ValidPrincipals = []string{"ops"} }), ssh.Config{}, false)

	g.write("etc/passwd", "ops:x:64000:64000::/:/bin/sh\n")
	g.try(os.Chmod(g.root+"/keys-of-ops", 0o600))
	configure("Keys", "/bin/cat "+g.root+"/keys-of-%u")
	g.expect(key, ssh.Config{}, false, "exit status 1") // it does not run as root
}
