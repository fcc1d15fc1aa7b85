package authorized

import (
	"crypto/ed25519"
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

func key(t testing.TB, seed byte) (ssh.PublicKey, string) {
	public, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed([]byte(strings.Repeat(string(rune(seed)), 32))).Public())
	if err != nil {
		t.Fatal(err)
	}
	return public, strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))
}

func TestFind(t *testing.T) {
	mine, text := key(t, 'a')
	_, other := key(t, 'b')
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	here := netip.MustParseAddr("10.1.2.3")
	only := Rights{Command: `echo "hi, you"`}
	for _, test := range []struct {
		file   string
		rights Rights
		err    string
	}{
		{text, all, ""},
		{"# remark\n\n" + other + " you@there\n  " + text + " me@here\r\n", all, ""},
		{other, Rights{}, "the key is not listed"},
		{"", Rights{}, "the key is not listed"},
		{"#" + text, Rights{}, "the key is not listed"},
		{`restrict,command="echo \"hi, you\"" ` + text, only, ""},
		{`command="x",restrict,pty ` + text, Rights{Command: "x", Terminal: true}, ""},
		{`no-port-forwarding,No-PTY,no-agent-forwarding,no-X11-forwarding ` + text, Rights{}, ""},
		{`command="",no-pty ` + text, Rights{Command: ":", Forwarding: true, Agent: true}, ""},
		{`permitlisten="80",permitlisten="a:*",restrict ` + text, Rights{Listen: []string{"80", "a:*"}}, ""},
		{`pty="no" ` + text, Rights{}, "line 1: unknown option pty="},
		{`expiry-time="202605011200Z" ` + text, Rights{}, "line 1 expired on 2026-05-01 12:00:00"},
		{`environment="LD_PRELOAD=x" ` + text, Rights{}, "line 1: unknown option environment="},
		{`tunnel="0" ` + text, Rights{}, "line 1: unknown option tunnel="},
		{`no-fun ` + text, Rights{}, "line 1: unknown option no-fun"},
		{`command=ls ` + text, Rights{}, "line 1: command= needs its value in quotes"},
		{`from="10.*,!10.1.2.3" ` + text, Rights{}, "line 1 does not allow the key from 10.1.2.3"},
		{`from="10.0.0.0/8" ` + text, all, ""},
		{`from="" ` + text, Rights{}, "line 1 does not allow the key from 10.1.2.3"},
		{`from="192.168.0.1" ` + text + "\n" + text, all, ""},
		{`expiry-time="20260501Z" ` + text, Rights{}, "line 1 expired on 2026-05-01 00:00:00"},
		{`expiry-time="202605011201Z" ` + text, all, ""},
		{`expiry-time="soon" ` + text, Rights{}, `line 1: expiry-time: "soon" is no YYYYMMDD[HHMM[SS]][Z]`},
	} {
		rights, err := Find([]byte(test.file), mine, here, now)
		if !reflect.DeepEqual(rights, test.rights) || err == nil != (test.err == "") || err != nil && err.Error() != test.err {
			t.Errorf("%s:\n%+v, %v, want %+v, %s", test.file, rights, err, test.rights, test.err)
		}
	}
}

func TestMatches(t *testing.T) {
	for _, test := range []struct {
		patterns, from string
		want           bool
	}{
		{"192.168.?.1", "192.168.7.1", true},
		{"192.168.?.1", "192.168.17.1", false},
		{"*", "::1", true},
		{"!*,10.0.0.1", "10.0.0.1", false},
		{"10.0.0.1", "::ffff:10.0.0.1", true},
		{"fe80::/10", "fe80::1%eth0", true},
		{"2001:DB8::1", "2001:db8::1", true},
		{"2001:DB8:*", "2001:db8::1", true},
		{"10.0.0.1", "10.0.0.2", false},
		{"10.0.0.0/8", "11.0.0.1", false},
		{"*,!::ffff:10.0.0.1", "10.0.0.1", false},
		{"*,!fe80::1%eth1", "fe80::1%eth0", false},
		{"*,!10.9.*", "10.0.0.1", true},
		{"::ffff:10.0.0.1", "10.0.0.1", false},
		{"*,!2001:db8:0::1", "2001:db8::1", false},
		{"2001:db8:0::1", "2001:db8::1", true},
		{"0.0.0.1", "10.0.0.1", false},
		{"0.0.0.?", "10.0.0.1", false},
		{"10.0.0.1?", "10.0.0.1", false},
		{"10.0.0.1*", "10.0.0.1", true},
		{"*.example.com", "10.0.0.1", false},
		{"1*.1*.1*.1*5", "10.11.12.135", true},
	} {
		if Matches(strings.Split(test.patterns, ","), netip.MustParseAddr(test.from)) != test.want {
			t.Errorf("Matches(%s, %s) is %t", test.patterns, test.from, !test.want)
		}
	}
}

func TestMayOpen(t *testing.T) {
	open := Rights{Forwarding: true, Open: []string{"localhost:80", "[::1]:*", "*.lan:443"}, Listen: []string{"8080"}}
	for target, want := range map[string]bool{"localhost 80": true, "localhost 81": false, "::1 5": true, "A.lan 443": false, "lan 443": false} {
		host, port, _ := strings.Cut(target, " ")
		if open.MayOpen(host, port) != want {
			t.Errorf("MayOpen(%s) is %t", target, !want)
		}
	}
	if !open.MayListen("localhost", "8080") || open.MayListen("localhost", "22") || (Rights{}).MayOpen("localhost", "80") || (Rights{}).MayListen("localhost", "80") {
		t.Error("the wrong ports may be forwarded")
	}
	anyHost := Rights{Forwarding: true, Open: []string{"*:80"}}
	if !anyHost.MayOpen("a", "80") || anyHost.MayOpen("a", "81") || !anyHost.MayListen("a", "81") {
		t.Error("permitopen for any host does not limit just the port of ssh -L")
	}
}

func FuzzFind(f *testing.F) {
	mine, text := key(f, 'a')
	for _, options := range []string{"", "restrict ", `command="a\"b",from="10.*" `, `expiry-time="20260501" `, `"`, "restrict\t"} {
		f.Add(options, "\n")
	}
	f.Fuzz(func(t *testing.T, before, after string) {
		rights, err := Find([]byte(before+text+" "+after), mine, netip.IPv6Loopback(), time.Unix(0, 0))
		if err != nil && !reflect.DeepEqual(rights, Rights{}) {
			t.Errorf("rights and an error: %+v, %v", rights, err)
		}
		// A restriction never gets lost, however strange the rest of its line.
		if rest, ok := strings.CutPrefix(before, "restrict"); ok && !strings.ContainsAny(rest, "\n\r") && err == nil && rights.Forwarding &&
			!strings.Contains(strings.ToLower(rest), "port-forwarding") {
			t.Errorf("%q gave %+v", before, rights)
		}
		if errors.Is(err, ErrUnlisted) && before == "" {
			t.Errorf("the key is not found before %q", after)
		}
	})
}

func TestCheck(t *testing.T) {
	_, text := key(t, 'a')
	for options, ok := range map[string]bool{"": true, `command="" `: true, `from="a",from="b" `: false, `from="10.1.1.1/8" `: false, "x": false} {
		if err := Check(options + text); (err == nil) != ok {
			t.Errorf("%s: %v", options, err)
		}
	}
}

func TestAnEmptyHostInPermitListenIsNoWildcard(t *testing.T) {
	r := Rights{Forwarding: true, Listen: []string{":80"}}
	require.True(t, r.MayListen("", "80"))
	require.False(t, r.MayListen("localhost", "80"))
}
