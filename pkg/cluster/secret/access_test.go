package secret

import (
	"crypto/x509"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func selector(t *testing.T, text string) labels.Selector {
	t.Helper()
	s, err := labels.ParseSelector(text)
	require.NoError(t, err)
	return s
}

// labeled returns a node that joined with its own labels, and was then granted others.
func labeled(t *testing.T, own, granted string) registry.Node {
	t.Helper()
	held, err := labels.Parse(own)
	require.NoError(t, err)
	given, err := labels.Parse(granted)
	require.NoError(t, err)
	n := registry.Node{Labels: held}
	require.NoError(t, n.Grant(given, nil))
	return n
}

func TestEarns(t *testing.T) {
	for _, c := range []struct {
		selector, own, granted string
		want                   bool
	}{
		{"", "", "", true},
		{"role=db", "", "role=db", true},
		{"role=db", "role=db", "", false},
		{"role=db", "role=db", "zone=a", false},
		{"role=db", "role=db", "role=web", false},
		{"role=db", "role=web", "role=db", true},
		{"role", "role=db", "", false},
		{"role", "", "role=", true},
		{"role=db,zone=a", "zone=a", "role=db", false},
		{"role=db,zone!=a", "", "role=db", true},
		{"role=db,zone!=a", "zone=a", "role=db", false},
		{"role=db,zone!=a", "zone=b", "role=db,zone=a", false},
		{"role=db,corebox.io/name!=x", "", "role=db,corebox.io/name=x", true},
		{"corebox.io/name=x", "", "corebox.io/name=x", false},
		{"corebox.io/machine", "", "corebox.io/machine=x", false},
		{"role=db,!canary", "canary=", "role=db", false},
	} {
		for _, replica := range []bool{false, true} {
			n := labeled(t, c.own, c.granted)
			n.Replica = replica
			if got := Earns(n, selector(t, c.selector)); got != c.want {
				t.Errorf("%+v, replica %v: got %v", c, replica, got)
			}
		}
	}
}

func TestOnlyAnAdmittedNodeEarnsByItsName(t *testing.T) {
	byName := selector(t, "corebox.io/name=nas")
	require.True(t, Earns(registry.Node{Name: "nas", Admitted: true}, byName))
	require.False(t, Earns(registry.Node{Name: "nas"}, byName))
	require.False(t, Earns(registry.Node{Name: "web", Admitted: true}, byName))
}

func TestOwnLabelsEarnNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	join := func(terms ...string) string { return strings.Join(strings.Fields(strings.Join(terms, " ")), ",") }
	labels := func() string { return join(some("", "a=1", "a=2"), some("", "b=1", "b=2")) }
	earned := 0
	for range 2000 {
		s := selector(t, join(some("", "a", "!a", "a=1", "a!=1"), some("", "b", "!b", "b=1", "b!=1")))
		own, granted := labels(), labels()
		if !Earns(labeled(t, own, granted), s) {
			continue
		}
		earned++
		if !Earns(labeled(t, "", granted), s) {
			t.Fatalf("a node that was granted %q earns %q by joining with %q", granted, s, own)
		}
	}
	if earned < 100 {
		t.Errorf("only %d nodes earned a secret", earned)
	}
}

func TestProgress(t *testing.T) {
	entry := func(name, own, granted string, status *registry.Status) registry.Entry {
		n := labeled(t, own, granted)
		n.Name = name
		return registry.Entry{Node: n, Status: status}
	}
	has := func(versions map[string]bool) *registry.Status { return &registry.Status{Secrets: versions} }
	got := Progress(Spec{Version: "new", Selector: selector(t, "role=db")}, []registry.Entry{
		entry("done", "", "role=db", has(map[string]bool{"new": true})),
		entry("behind", "", "role=db", has(map[string]bool{"old": true})),
		entry("broken", "", "role=db", has(map[string]bool{"new": false})),
		entry("off", "", "role=db", nil),
		entry("starting", "", "role=db", has(nil)),
		entry("claiming", "role=db", "", has(map[string]bool{"new": true})),
		entry("other", "", "role=web", has(map[string]bool{})),
	})
	want := map[string]State{"done": Delivered, "behind": Pending, "broken": Failed, "off": Down, "starting": Pending, "claiming": Withheld}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

// An earlier release has no rule of its own for these keys, and hides this prefix.
func TestValuesLieWhereEveryReleaseHidesThem(t *testing.T) {
	if !strings.HasPrefix(layout.SecretValues, "/corebox/cluster/secrets/") {
		t.Errorf("the values are in %s", layout.SecretValues)
	}
}

func TestOnlyAValidCertificateOfAMemberThatStaysIsAuthentic(t *testing.T) {
	cluster, member := callertest.New(t), registry.Node{Name: callertest.Name, ID: callertest.ID}
	as := func(role layout.Role) []*x509.Certificate {
		return cluster.Chain(cluster.Issue(member.Name, member.ID, role))
	}
	require.NoError(t, authenticate(as(layout.Node), member, cluster.Trust, time.Now()))
	require.Error(t, authenticate(as(layout.Operator), member, cluster.Trust, time.Now()))
	member.Leaving = true
	require.ErrorContains(t, authenticate(as(layout.Node), member, cluster.Trust, time.Now()), "is being removed")
}
