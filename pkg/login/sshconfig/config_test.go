package sshconfig

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// applets/network/sshd also compares access decisions with those of OpenSSH.

func load(main, dropIn string) (Config, []error, error) {
	c, problems := Load(Source{Root: fstest.MapFS{"etc/ssh/sshd_config": {Data: []byte(main)}, dropIns + "/a.conf": {Data: []byte(dropIn)}}})
	warnings, err := problems.Split(Invalid)
	return c, warnings, err
}

func TestEndpoints(t *testing.T) {
	for text, want := range map[string]string{
		"": "[{tcp :22}]",
		"\uFEFFport = 1\r\n\tPORT \"2\" # two\r\nPort 1":                         "[{tcp :1} {tcp :2}]",
		"AddressFamily inet":                                                     "[{tcp4 :22}]",
		"ListenAddress 0.0.0.0\nListenAddress ::\nListenAddress [::1]:5\nPort 7": "[{tcp4 0.0.0.0:7} {tcp6 [::]:7} {tcp6 [::1]:5}]",
	} {
		c, warnings, err := load(text, "")
		if got := fmt.Sprint(c.Global().Endpoints()); got != want || warnings != nil || err != nil {
			t.Errorf("%q: %s, %v, %v", text, got, warnings, err)
		}
	}
}

func TestDropInOrder(t *testing.T) {
	for main, want := range map[string]int{"MaxAuthTries 1": 2, "MaxAuthTries 1\nInclude sshd_config.d/*.conf": 1} {
		c, _, err := load(main, "MaxAuthTries 2\nMatch User nobody")
		if got := c.Global().Number("maxauthtries"); got != want || err != nil {
			t.Errorf("%q: %d, %v", main, got, err)
		}
	}
}

func TestReports(t *testing.T) {
	for text, want := range map[string]string{
		"\nPort x": "sshd_config:2: Port", "PermitRootLogin maybe": "not one of", "AllowUsers": "missing",
		"DenyUsers a,b": "with spaces", "Match RDomain x": "not supported", "Match User x\nPort 1": "Match block",
		"Include sshd_config": "cycle", "PermitRootLogin: no": "not a keyword", "P\x00o\x00": "UTF-8", `DenyUsers "a`: "quote",
	} {
		if _, _, err := load(text, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	_, warnings, err := load("UseDNS no\nPasswordAuthentication yes\nProtocol 2\nCiphers +3des-cbc\nBanner /x", "")
	if len(warnings) != 3 || err != nil {
		t.Errorf("%v, %v", warnings, err)
	}
}

func TestOnlyRestrictionsClose(t *testing.T) {
	for text, admits := range map[string]bool{
		"MaxSessions unlimited":                  true,
		"MaxSessions -1":                         true,
		"AuthorizedPrincipalsCommand none # off": true,
		`AuthorizedPrincipalsCommand "None"`:     true,
		"MaxSessions 0 please":                   false,
		"AuthorizedPrincipalsCommand relative":   false,
	} {
		c, problems := Load(Source{File: "sshd_config", Text: text})
		if _, err := problems.Split(Fatal); err != nil {
			t.Errorf("%q: %v", text, err)
		}
		login := Login{User: "a", From: netip.IPv6Loopback()}
		s := c.For(login)
		_, err := s.Admit(login, false, authorized.Rights{})
		if (err == nil) != admits || s.Number("maxsessions") != 1024 || s.Has("authorizedprincipalscommand") {
			t.Errorf("%q: %v, %v", text, err, s)
		}
	}
}

func FuzzLoad(f *testing.F) {
	f.Add("Match User a Address ::1\nPermitOpen a:1\nSubsystem sftp x\nAllowUsers 'a'@*\nMatch all\nCiphers -a")
	f.Fuzz(func(t *testing.T, text string) {
		c, _, err := load(text, "Match all\nDenyUsers a")
		if err != nil {
			return
		}
		login := Login{User: "a", From: netip.IPv6Loopback()}
		s := c.For(login)
		s.Subsystem("sftp")
		s.Dump()
		_ = c.FindLockout(Host{Root: fstest.MapFS{}})
		s.Endpoints()
		if _, err := s.Admit(login, false, authorized.Rights{}); err == nil && !strings.Contains(text, "sshd_config.d") {
			t.Error("DenyUsers was lost")
		}
	})
}
