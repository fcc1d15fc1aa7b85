package sshd

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/login/sshd"
)

// TestCheckAsOpenSSH compares `sshd -T` for the lines of testdata/check.cases.
func TestCheckAsOpenSSH(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	cases, err := os.ReadFile("testdata/check.cases")
	p.try(err)
	for line := range strings.Lines(string(cases)) {
		if line[0] == '#' {
			continue
		}
		verdict, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		text = strings.ReplaceAll(text, "; ", "\n")
		if passes := p.compareCheck(text, verdict == "ok"); passes != (verdict == "ok") {
			t.Errorf("%s: sshd -t passes: %t", strings.TrimSpace(line), passes)
		}
	}
}

const testedLogin = "user=tester,host=10.1.2.3,addr=10.1.2.3,laddr=127.0.0.1,lport=22"

func (p *pair) ourSettings(text string) ([]string, error) {
	p.write("etc/ssh/empty", "")
	p.write("candidate", text+"\n")
	s := &sshd.Server{Root: p.dir, File: p.dir + "/candidate", Log: newLog()}
	if _, err := s.Check(); err != nil {
		return nil, err
	}
	return s.Settings(strings.Split(testedLogin, ","))
}

// compareCheck holds that we refuse a configuration if OpenSSH does, and that both print the
// same for the keywords in it. With mustPass we also have to accept it if OpenSSH does.
func (p *pair) compareCheck(text string, mustPass bool) (passes bool) {
	ours, ourErr := p.ourSettings(text)
	if ourErr != nil && !mustPass {
		return false
	}
	out, theirErr := p.openSSH("-T", "-f", p.dir+"/candidate", "-C", testedLogin).CombinedOutput()
	if (ourErr == nil) != (theirErr == nil) {
		p.t.Errorf("%q: corebox says %v, and OpenSSH %v %.200s", text, ourErr, theirErr, out)
	}
	if ourErr != nil || theirErr != nil {
		return ourErr == nil
	}
	theirs := strings.Split(strings.ReplaceAll(string(out), " //", " /"), "\n") // of a relative path
	for line := range strings.Lines(text) {
		key := strings.ToLower(strings.Fields(line)[0])
		isInForce := !strings.HasPrefix(text, "Match User other")
		if got, want := valuesOf(ours, key), valuesOf(theirs, key); isInForce && !agree(key, got, want) {
			p.t.Errorf("%q: corebox prints %s %q, and OpenSSH %q", text, key, got, want)
		}
	}
	return true
}

func valuesOf(lines []string, key string) (values []string) {
	for _, line := range lines {
		if value, ok := strings.CutPrefix(line, key+" "); ok {
			values = append(values, strings.TrimSpace(value))
		}
	}
	slices.Sort(values)
	return values
}

// agree allows for the features that we lack, which we print as turned off or not at all.
func agree(key string, ours, theirs []string) bool {
	const absent = ` passwordauthentication kbdinteractiveauthentication permitemptypasswords hostbasedauthentication
		gssapiauthentication gssapikeyexchange kerberosauthentication x11forwarding permituserrc permittunnel ignorerhosts
		ignoreuserknownhosts permituserenvironment usepam usedns printlastlog compression pidfile hostkeyagent hostkey debianbanner `
	switch {
	case len(ours) == 0 || len(theirs) == 0 || slices.Contains(strings.Fields(absent), key):
		return true
	case key == "ciphers" || key == "macs" || strings.HasSuffix(key, "algorithms"):
		return len(beyond(strings.Split(ours[0], ","), strings.Split(theirs[0], ","))) == 0
	case key == "ipqos" || key == "hostcertificate" || key == "persourcepenalties": // spelled as they were given
		return true
	case key == "subsystem": // we serve SFTP by default
		return len(beyond(theirs, ours)) == 0
	}
	return slices.Equal(ours, theirs)
}

// beyond returns what only ours has, except a key exchange that older releases of OpenSSH lack.
func beyond(ours, theirs []string) []string {
	return slices.DeleteFunc(slices.Clone(ours), func(name string) bool {
		return slices.Contains(theirs, name) || name == "mlkem768x25519-sha256"
	})
}

// On a node, the keys count too.
func TestCheckFindsLockout(t *testing.T) {
	n := startNode(t)
	n.write("usr/lib/corebox/health.d/none", "")
	n.write("etc/ssh/revoked", n.publicKey)
	for text, want := range map[string]string{
		"PermitRootLogin no":           "",
		"AllowUsers testr":             "nobody could log in: tester: refused by AllowUsers",
		"RevokedKeys /etc/ssh/revoked": "nobody could log in: tester: the key is revoked",
		"RevokedKeys /etc/ssh/missing": "/dev/stdin:1: RevokedKeys: cannot read",
		"ListenAddress 192.0.2.99":     "no ListenAddress is an address of this host",
	} {
		cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{"sshd", "--root=" + n.dir, "-T", "-C", "user=root", "-C", "addr=localhost", "-f", "/dev/stdin"}, Stdin: strings.NewReader(text)}
		out, err := cmd.CombinedOutput()
		if (err == nil) != (want == "") || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, %s", text, err, out)
		}
	}
}
