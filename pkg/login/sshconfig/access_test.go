package sshconfig

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// parse reads lines that are separated by semicolons.
func parse(text string) (Config, Problems) {
	return Load(Source{Root: fstest.MapFS{}, File: "f", Text: strings.ReplaceAll(text, "; ", "\n")})
}

func coreLogin() Login {
	return Login{User: "core", Groups: []string{"core", "wheel"}, From: netip.MustParseAddr("10.1.2.3"), To: netip.MustParseAddrPort("192.0.2.1:22")}
}

// settingsOf returns the settings of a valid text for coreLogin.
func settingsOf(t *testing.T, text string) Settings {
	t.Helper()
	c, problems := parse(text)
	if _, err := problems.Split(Invalid); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return c.For(coreLogin())
}

func TestWhoIsAdmitted(t *testing.T) {
	for text, admits := range map[string]bool{
		"": true, "PermitRootLogin no": true, "DenyUsers ops c core@10.9.*": true, "DenyGroups ops": true,
		"AllowUsers ops; AllowUsers c?re@10.0.0.0/8": true, "AllowGroups ops wh*": true, "AuthenticationMethods publickey,password publickey": true,
		"DenyUsers ops c*": false, "DenyUsers core@10.*": false, "AllowUsers core; DenyUsers core": false, "AllowUsers ops": false,
		"AllowUsers core@10.*,!10.1.2.3": false, "DenyGroups wheel": false, "AllowGroups ops": false, "PubkeyAuthentication NO": false,
		"DSAAuthentication no": false, "AuthenticationMethods publickey,password": false, "RefuseConnection yes; RefuseConnection no": false,
	} {
		if _, err := settingsOf(t, text).Admit(coreLogin(), false, authorized.Rights{}); (err == nil) != admits {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := settingsOf(t, "DenyGroups ops").Admit(Login{User: "core"}, false, authorized.Rights{}); err == nil {
		t.Error("a user whose groups are unknown passes DenyGroups")
	}
	for value, want := range map[string][2]bool{"yes": {true, true}, "prohibit-password": {true, true}, "forced-commands-only": {false, true}, "no": {false, false}} {
		for i, command := range []string{"", "forced"} {
			_, err := settingsOf(t, "PermitRootLogin "+value).Admit(Login{User: "root"}, true, authorized.Rights{Command: command})
			if (err == nil) != want[i] {
				t.Errorf("PermitRootLogin %s, command %q: %v", value, command, err)
			}
		}
	}
}

func TestWhichMatchBlocksApply(t *testing.T) {
	for criteria, applies := range map[string]bool{
		"All": true, "User ops,c*": true, "User=core": true, "Group wheel": true, "Host 10.1.*": true, "Address 10.0.0.0/8": true,
		"LocalAddress 192.0.2.1": true, "LocalPort 022": true, "User *,!ops Group=wheel": true, "User core,a=b": true,
		"User ops": false, "User !ops": false, "User *,!core": false, "Group ops": false, "Group core,!wheel": false, "Host a.example": false,
		"Address 192.0.2.1": false, "LocalAddress 10.1.2.3": false, "LocalPort 2222": false, "User core Group ops": false,
	} {
		if got := settingsOf(t, "MaxSessions 1; Match "+criteria+"; MaxSessions 2").Number("maxsessions"); (got == 2) != applies {
			t.Errorf("Match %s: MaxSessions is %d", criteria, got)
		}
	}
}

func TestWhatIsLeftOfAKeysRights(t *testing.T) {
	all := authorized.Rights{Command: "own", Terminal: true, Forwarding: true, Agent: true}
	for text, want := range map[string]string{
		"": "own true true true", "ForceCommand none": "own true true true", `ForceCommand a "b" # c`: `a "b" # c true true true`,
		"PermitTTY no": "own false true true", "DisableForwarding yes": "own true false false", "AllowAgentForwarding no": "own true true false",
	} {
		r, err := settingsOf(t, text).Admit(coreLogin(), false, all)
		if got := fmt.Sprintf("%s %t %t %t", r.Command, r.Terminal, r.Forwarding, r.Agent); got != want || err != nil {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
	if r, _ := settingsOf(t, "").Admit(coreLogin(), false, authorized.Rights{}); r.Terminal || r.Forwarding || r.Agent {
		t.Errorf("a restricted key gains %+v", r)
	}
}

func TestWhatMayBeForwarded(t *testing.T) {
	// L and R are the port a:1 in the two directions, and l and r are Unix sockets.
	for text, want := range map[string]string{
		"": "LlRr", "AllowTcpForwarding yes; PermitOpen any": "LlRr", "AllowTcpForwarding all": "LlRr",
		"AllowTcpForwarding no": "", "AllowTcpForwarding local": "Ll", "AllowTcpForwarding remote": "Rr",
		"AllowStreamLocalForwarding no": "LR", "AllowStreamLocalForwarding local": "LlR",
		"PermitOpen b:1 a:1": "LRr", "PermitOpen a:2": "Rr", "PermitOpen none": "Rr", "PermitOpen ?:1": "Rr",
		"PermitListen 1": "LlR", "PermitListen b:1": "Ll", "PermitListen none": "Ll",
	} {
		s, got := settingsOf(t, text), ""
		for _, d := range []Direction{Local, Remote} {
			if s.ForwardsPort(d, "a", "1") {
				got += strings.ToUpper(string(d[:1]))
			}
			if s.ForwardsSocket(d) {
				got += string(d[:1])
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestSubsystems(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     "{ [] true}",
		"Subsystem other /bin/other":           "{ [] true}",
		"Subsystem sftp internal-sftp -R":      "{ [-R] false}",
		"Subsystem sftp /lib/sftp-server -R":   "{ [-R] true}",
		"Subsystem sftp /bin/false --anything": "{/bin/false --anything [] false}",
		"Subsystem sftp /a; Match User core; Subsystem sftp /b":  "{/b [] false}",
		"Subsystem sftp /a; Match User core; Subsystem other /b": "{/a [] false}",
	} {
		s := settingsOf(t, text)
		got, found := s.Subsystem("sftp")
		if _, unknown := s.Subsystem("unknown"); fmt.Sprint(got) != want || !found || unknown {
			t.Errorf("%s: got %v, %t; an unknown one is served: %t", text, got, found, unknown)
		}
	}
	for command, want := range map[string]string{"": "[] false", "sh -R": "[] false", "internal-sftp -R": "[-R] true"} {
		if got := fmt.Sprintln(InternalSFTP(command)); got != want+"\n" {
			t.Errorf("%q: got %s", command, got)
		}
	}
}

func TestLimitsOfASession(t *testing.T) {
	s := settingsOf(t, "AuthenticationMethods publickey,publickey,publickey publickey,publickey publickey,publickey,publickey password; "+
		"AcceptEnv A* B; ChannelTimeout global=1m session*=1h30 *=2")
	if s.KeysNeeded() != 2 || !s.AcceptsVariable("AB") || s.AcceptsVariable("LANG") || settingsOf(t, "").AcceptsVariable("LD_PRELOAD") {
		t.Errorf("%d keys are needed, or the wrong variables pass", s.KeysNeeded())
	}
	got := [3]time.Duration{s.GlobalChannelTimeout(), s.ChannelTimeout("session"), s.ChannelTimeout("global")}
	if got != [3]time.Duration{time.Minute, time.Hour + 30*time.Second, 2 * time.Second} {
		t.Errorf("the timeouts are %v", got)
	}
}

func TestOnlyTheFirstLineOfASettingCounts(t *testing.T) {
	s := settingsOf(t, "AuthorizedKeysFile a; AuthorizedKeysFile b; Ciphers aes256-ctr; Ciphers aes128-ctr; MACs hmac-sha2-256; PasswordAuthentication yes")
	got := fmt.Sprint(s.Args("authorizedkeysfile"), s.Transport().Ciphers, s.Transport().MACs, s.Args("passwordauthentication"))
	if want := "[a] [aes256-ctr] [hmac-sha2-256] [no]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAnInvalidLineAdmitsNobody(t *testing.T) {
	settings := Settings{invalidKey: {{}}}
	_, err := settings.Admit(Login{User: "core"}, false, authorized.Rights{})
	require.ErrorContains(t, err, "an invalid line")
}
