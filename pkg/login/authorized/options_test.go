package authorized

import (
	"net/netip"
	"reflect"
	"testing"
	"time"
)

// Each of these may be meant as a restriction, so reading a part of it would admit too much.
func TestMalformedOptionsDisableTheLine(t *testing.T) {
	_, text := key(t, 'a')
	for _, options := range []string{
		`command="a",command="b"`, `from="*",from="*"`, `cert-authority,principals="a",principals="b"`,
		"command", "from", "cert-authority,principals", "expiry-time", "permitopen", "permitlisten",
		`command=`, `command=a""`, `command=""a`, `command="a""b"`, `expiry-time="19700101Z"`,
		`permitopen="80"`, `permitopen="a:0"`, `permitopen="a:65536"`, `permitopen="a/b:80"`, `permitlisten="a"`,
		`cert-authority,no-fun="a"`, `command=a\""`, `command=""a\"`,
		`from="*,"`, `from="*,!10.1.2"`, `from="*,!10.0.0.0/33"`,
	} {
		if Check(options+" "+text) == nil {
			t.Errorf("%s is accepted", options)
		}
	}
	if Matches([]string{"*", "!10.1.2"}, netip.MustParseAddr("10.1.2.3")) {
		t.Error("a list with a malformed exclusion matches")
	}
}

func TestAKeyWithoutOptionsMayDoEverything(t *testing.T) {
	own, text := key(t, 'a')
	if r, err := Find([]byte(text), own, netip.Addr{}, time.Time{}); err != nil || !r.Terminal || !r.Forwarding || !r.Agent || r.NoTouch {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestMatchName(t *testing.T) {
	if !MatchName("c?r*", "core") || MatchName("c?r*", "acore") || MatchName("ore", "core") || MatchName("Core", "core") {
		t.Error("a pattern does not match just the whole name")
	}
}

func TestOptionsOfAPrincipal(t *testing.T) {
	now := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	for options, want := range map[string]*Rights{
		`restrict,command="a \"b,c\"",pty`:                {Command: `a "b,c"`, Terminal: true},
		`from="10.*,a.example",restrict,command="a"`:      {Command: "a"},
		`restrict,port-forwarding,permitopen="a:*"`:       {Forwarding: true, Open: []string{"a:*"}},
		"restrict,agent-forwarding,no-touch-required":     {Agent: true, NoTouch: true},
		"restrict,no-touch-required,touch-required":       {},
		`expiry-time="20200101Z",expiry-time="20300101Z"`: nil,
		`expiry-time="20300101Z",expiry-time="20200101Z"`: nil,
		`from="192.0.2.0/24"`:                             nil,
		"cert-authority":                                  nil,
	} {
		got, err := Login{From: netip.MustParseAddr("10.1.2.3"), Now: now}.FindPrincipal([]byte(options+" team\n"), []string{"team"})
		if (err != nil) != (want == nil) || want != nil && !reflect.DeepEqual(got, *want) {
			t.Errorf("%s: got %+v, %v; want %+v", options, got, err, want)
		}
	}
	if _, err := (Login{Now: now}).FindPrincipal([]byte("\n# nobody\n"), []string{""}); err == nil {
		t.Error("an empty line admits the empty principal")
	}
}

func TestIntersectKeepsEveryRestriction(t *testing.T) {
	a, b := []string{"a:1"}, []string{"b:1"}
	unlimited := Rights{Terminal: true, Forwarding: true, Agent: true, NoTouch: true}
	for _, r := range []Rights{{}, unlimited, {Command: "a"}, {Open: a}, {Listen: a}} {
		for _, pair := range [][2]Rights{{r, unlimited}, {unlimited, r}, {r, r}} {
			if got, err := pair[0].Intersect(pair[1]); err != nil || !reflect.DeepEqual(got, r) {
				t.Errorf("%+v: got %+v, %v", pair, got, err)
			}
		}
	}
	for _, pair := range [][2]Rights{{{Command: "a"}, {Command: "b"}}, {{Open: a}, {Open: b}}, {{Listen: a}, {Listen: b}}} {
		if got, err := pair[0].Intersect(pair[1]); err == nil {
			t.Errorf("%+v: got %+v", pair, got)
		}
	}
	if limited := (Rights{Forwarding: true, Listen: a}); !limited.MayListen("a", "1") || limited.MayListen("b", "1") {
		t.Error("permitlisten does not compare the host")
	}
}
