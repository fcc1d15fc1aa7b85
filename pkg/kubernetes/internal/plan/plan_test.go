package plan

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var (
	older, newer = Version{33, 4}, Version{34, 3}
	now          = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
)

// running returns a cluster that is done: the worker a, and the control-plane nodes b, c and d.
func running() *Cluster {
	c := &Cluster{Spec: Spec{ID: "id", Version: older, Addons: AllAddons(), PodNetwork: netip.MustParsePrefix("10.244.0.0/16"), ServiceNetwork: netip.MustParsePrefix("10.96.0.0/12")}}
	c.Progress = Progress{Created: true, Spread: true, Pinned: c.Spec.Release(), Applied: c.Spec.Release()}
	for i, role := range []Role{Worker, ControlPlane, ControlPlane, ControlPlane} {
		c.Members = append(c.Members, Member{
			Name: string(rune('a' + i)), Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), Role: role, Granted: true, Replica: role == ControlPlane, Live: true, Active: true,
			Report: Report{Cluster: "id", Prepared: c.Spec.Release(), Joined: role, Configured: older, Kubelet: older, Ready: true, Serving: role == ControlPlane, Expires: now.AddDate(1, 0, 0)},
		})
	}
	return c
}

func (c *Cluster) each(names string, edit func(*Member)) {
	for i := range c.Members {
		if strings.Contains(names, c.Members[i].Name) {
			edit(&c.Members[i])
		}
	}
}

func blank(m *Member)    { m.Report = Report{Cluster: "id", Prepared: m.Prepared} }
func down(m *Member)     { m.Live, m.Active = false, false }
func lapsed(m *Member)   { m.Lapsed, m.Ready, m.Serving = true, false, false }
func upgraded(m *Member) { m.Configured = newer }

func silent(m *Member)     { m.Active = false }
func unprepared(m *Member) { m.Prepared = "" }
func notServing(m *Member) { m.Serving = false }
func notReady(m *Member)   { m.Ready = false }
func drained(m *Member)    { m.Upgrading = true }
func newKubelet(m *Member) { m.Kubelet = newer }

// upgrading sets the newer version, whose images all nodes have.
func (c *Cluster) upgrading() {
	c.Spec.Version = newer
	c.Progress.Pinned, c.Progress.Applied = c.Spec.Release(), c.Spec.Release()
	c.each("abcd", func(m *Member) { m.Prepared = c.Spec.Release() })
}

// atKubelets is an upgrade that has reached the kubelets.
func (c *Cluster) atKubelets() {
	c.upgrading()
	c.each("bcd", upgraded)
}

// atWorkers is one that has reached the workers a and e.
func (c *Cluster) atWorkers() {
	c.atKubelets()
	c.each("bcd", newKubelet)
	second := c.Members[0]
	second.Name = "e"
	c.Members = append(c.Members, second)
}

func TestNext(t *testing.T) {
	type edit = func(*Cluster, *Facts)
	for _, test := range []struct {
		name, node string
		edit       edit
		steps      []Step
		waiting    string
	}{
		{"nothing to do", "b", func(*Cluster, *Facts) {}, nil, ""},
		{"a Node was just deleted", "a", func(_ *Cluster, f *Facts) { f.NodeMissing = time.Minute }, nil, ""},
		{"its pods are gone", "a", func(_ *Cluster, f *Facts) { f.NodeMissing = RegisterAfter }, []Step{Register}, ""},
		{"it has no role any more", "c", func(_ *Cluster, f *Facts) { f.Unlabelled = true }, []Step{LabelNode}, ""},
		{"a worker has none", "a", func(_ *Cluster, f *Facts) { f.Unlabelled = true }, nil, ""},
		{"a deleted add-on stays so", "b", func(c *Cluster, _ *Facts) {
			c.Members[1].Workloads = &Verdict{Missing: []Addon{Flannel}}
			c.Spec.Generation++
		}, nil, ""},
		{"until it is asked for", "b", func(c *Cluster, _ *Facts) { c.Spec.Restores++ }, []Step{ApplyAddons}, ""},
		{"no label", "x", func(*Cluster, *Facts) {}, nil, "the label"},
		{"own label", "a", func(c *Cluster, _ *Facts) { c.each("a", func(m *Member) { blank(m); m.Granted = false }) }, nil, "an operator"},
		{"no replica", "d", func(c *Cluster, _ *Facts) { c.each("d", func(m *Member) { blank(m); m.Replica = false }) }, nil, "an operator"},
		{"no programs", "a", func(_ *Cluster, f *Facts) { f.Downloaded = false }, []Step{Download}, ""},
		{"control plane pins", "c", func(c *Cluster, _ *Facts) { c.Progress.Pinned = "" }, []Step{Pin}, ""},
		{"worker does not pin", "a", func(c *Cluster, _ *Facts) { c.Progress.Pinned = "" }, nil, "to pin"},

		{"first node", "c", func(c *Cluster, _ *Facts) { c.each("abcd", blank) }, []Step{Create}, ""},
		{"a worker is never first", "a", func(c *Cluster, _ *Facts) { c.each("abcd", blank) }, nil, "an API server"},
		{"a silent node may have a control plane", "c", func(c *Cluster, _ *Facts) {
			c.each("abcd", blank)
			c.each("d", func(m *Member) { m.Active = false })
		}, nil, "the report of d"},
		{"a booting control plane is not replaced", "d", func(c *Cluster, _ *Facts) {
			c.each("bc", func(m *Member) { m.Serving = false })
			c.each("d", blank)
		}, nil, "an API server"},
		{"restored", "d", func(c *Cluster, _ *Facts) { c.each("abc", down); c.each("d", blank) }, []Step{Create}, ""},
		{"join", "a", func(c *Cluster, _ *Facts) { c.each("a", blank) }, []Step{Join}, ""},
		{"no token", "a", func(c *Cluster, f *Facts) { c.each("a", blank); f.HasToken = false }, nil, "a join token"},
		{"no join before the control plane's upgrade", "a", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("a", blank); c.each("bc", upgraded) }, nil, "the control plane of d"},
		{"adoption", "b", func(c *Cluster, _ *Facts) { c.each("b", func(m *Member) { m.Configured = Version{} }) }, []Step{Adopt}, ""},

		{"token for a new node", "b", func(c *Cluster, _ *Facts) { c.each("a", blank) }, []Step{IssueToken}, ""},
		{"only the leader issues it", "c", func(c *Cluster, _ *Facts) { c.each("a", blank) }, nil, ""},
		{"the next leader", "c", func(c *Cluster, _ *Facts) { c.each("a", blank); c.each("b", down) }, []Step{IssueToken}, ""},
		{"fresh token", "b", func(c *Cluster, f *Facts) { c.each("a", blank); f.TokenIssued = now.Add(-29 * time.Minute) }, nil, ""},
		{"old token", "b", func(c *Cluster, f *Facts) { c.each("a", blank); f.TokenIssued = now.Add(-31 * time.Minute) }, []Step{IssueToken}, ""},
		{"unneeded token", "b", func(_ *Cluster, f *Facts) { f.TokenIssued = now }, []Step{RevokeToken}, ""},

		{"121 days left", "c", func(_ *Cluster, f *Facts) { f.Now = now.AddDate(1, 0, -121) }, nil, ""},
		{"119 days left", "c", func(_ *Cluster, f *Facts) { f.Now = now.AddDate(1, 0, -119) }, []Step{Renew}, ""},
		{"renewal despite a stuck download", "c", func(_ *Cluster, f *Facts) { f.Now, f.Downloaded = now.AddDate(2, 0, 0), false }, []Step{Renew, Download}, ""},
		{"renewal on request", "c", func(c *Cluster, _ *Facts) { c.Spec.Renewals++ }, []Step{Renew}, ""},
		{"expired worker needs a token", "b", func(c *Cluster, _ *Facts) { c.each("a", lapsed) }, []Step{IssueToken}, ""},
		{"expired worker", "a", func(c *Cluster, _ *Facts) { c.each("a", lapsed) }, []Step{Enroll}, ""},
		{"expired control plane", "c", func(c *Cluster, f *Facts) { c.each("bcd", lapsed); f.HasToken = false }, []Step{Enroll}, ""},
		{"its own certificates come first", "c", func(c *Cluster, f *Facts) { c.each("bcd", lapsed); f.Now = now.AddDate(2, 0, 0) }, []Step{Renew}, ""},
		{"second node for DNS", "b", func(c *Cluster, _ *Facts) { c.Progress.Spread = false }, []Step{SpreadDNS}, ""},
		{"no second node", "b", func(c *Cluster, _ *Facts) { c.Progress.Spread = false; c.each("acd", down) }, nil, ""},
		{"stale", "c", func(c *Cluster, _ *Facts) { c.each("c", func(m *Member) { m.Stale = true }) }, []Step{Restart}, ""},
		{"the last API server stays", "c", func(c *Cluster, _ *Facts) {
			c.each("bcd", func(m *Member) { m.Stale, m.Serving = true, m.Name == "c" })
		}, nil, ""},
		{"the only one restarts", "c", func(c *Cluster, _ *Facts) { c.each("bd", down); c.each("c", func(m *Member) { m.Stale = true }) }, []Step{Restart}, ""},

		{"upgrade begins", "b", func(c *Cluster, _ *Facts) { c.upgrading() }, []Step{UpgradeCluster}, ""},
		{"one at a time", "c", func(c *Cluster, _ *Facts) { c.upgrading() }, nil, "the control plane of b"},
		{"the second", "c", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("b", upgraded) }, []Step{UpgradeControlPlane}, ""},
		{"images first", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("a", func(m *Member) { m.Prepared = "" }) }, nil, "a to pull"},
		{"not while an API server is down", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("d", down) }, nil, "the API server of d"},
		{"no kubelet before an API server that is down", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("bc", upgraded); c.each("d", down) }, nil, "the control plane of d"},
		{"no kubelet while another API server restarts", "b", func(c *Cluster, _ *Facts) {
			c.upgrading()
			c.each("bcd", upgraded)
			c.each("d", func(m *Member) { m.Serving = false })
		}, nil, "the API server of d"},
		{"workers last", "a", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("bcd", upgraded) }, nil, "the kubelet of b"},

		{"a silent worker has no control plane", "c", func(c *Cluster, _ *Facts) { c.each("abcd", blank); c.each("a", silent) }, []Step{Create}, ""},
		{"nor has a node that chose its label", "c", func(c *Cluster, _ *Facts) {
			c.each("abcd", blank)
			c.each("d", func(m *Member) { m.Active, m.Granted = false, false })
		}, []Step{Create}, ""},
		{"join despite an older API server that is down", "a", func(c *Cluster, _ *Facts) {
			c.upgrading()
			c.each("a", blank)
			c.each("bc", upgraded)
			c.each("d", down)
		}, []Step{Join}, ""},
		{"no images for a silent node", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("a", unprepared); c.each("a", silent) }, []Step{UpgradeCluster}, ""},
		{"nor for one that has not joined", "b", func(c *Cluster, f *Facts) {
			c.upgrading()
			c.each("a", blank)
			c.each("a", unprepared)
			f.TokenIssued = now
		}, []Step{UpgradeCluster}, ""},
		{"an upgrade that has stopped its own API server", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.each("b", notServing) }, []Step{UpgradeCluster}, ""},
		{"a kubelet whose own API server is down", "b", func(c *Cluster, _ *Facts) { c.atKubelets(); c.each("b", notServing) }, []Step{UpgradeKubelet}, ""},
		{"a kubelet after a silent one", "c", func(c *Cluster, _ *Facts) { c.atKubelets(); c.each("b", silent); c.each("b", notServing) }, []Step{UpgradeKubelet}, ""},
		{"a drained node goes on", "c", func(c *Cluster, _ *Facts) { c.atKubelets(); c.each("bc", drained) }, []Step{UpgradeKubelet}, ""},
		{"a drained node that is down", "b", func(c *Cluster, _ *Facts) { c.atKubelets(); c.each("a", drained); c.each("a", down) }, []Step{UpgradeKubelet}, ""},
		{"workers take turns", "e", func(c *Cluster, _ *Facts) { c.atWorkers() }, nil, "the kubelet of a"},
		{"the second worker", "e", func(c *Cluster, _ *Facts) { c.atWorkers(); c.each("a", newKubelet) }, []Step{UpgradeKubelet}, ""},
		{"a silent worker loses its turn", "e", func(c *Cluster, _ *Facts) { c.atWorkers(); c.each("a", silent) }, []Step{UpgradeKubelet}, ""},
		{"a worker stops no API server", "a", func(c *Cluster, _ *Facts) { c.atWorkers(); c.each("d", notServing) }, []Step{UpgradeKubelet}, ""},

		{"no upkeep before an adoption", "b", func(c *Cluster, f *Facts) {
			c.each("b", func(m *Member) { m.Configured = Version{} })
			f.NetworkStale = true
		}, []Step{Adopt}, ""},
		{"a worker has no certificates to renew", "a", func(c *Cluster, _ *Facts) { c.Spec.Renewals++ }, nil, ""},
		{"expired worker without a token", "a", func(c *Cluster, f *Facts) { c.each("a", lapsed); f.HasToken = false }, nil, ""},
		{"no label without an API server", "c", func(c *Cluster, f *Facts) { c.each("c", notServing); f.Unlabelled = true }, nil, ""},
		{"120 days left", "c", func(_ *Cluster, f *Facts) { f.Now = now.AddDate(1, 0, -120) }, nil, ""},
		{"half of a token's life", "b", func(c *Cluster, f *Facts) { c.each("a", blank); f.TokenIssued = now.Add(-TokenLifetime / 2) }, []Step{IssueToken}, ""},
		{"a request", "b", func(_ *Cluster, f *Facts) {
			f.Requests = []Request{newRequest(t, "plain", "a", x509.CertificateRequest{})}
		}, []Step{Approve}, ""},
		{"a registry is checked with the new pins", "b", func(c *Cluster, _ *Facts) { c.Progress.Registry, c.Progress.Pinned = new("old.test"), "" }, []Step{Pin}, ""},
		{"add-ons wait for the images", "b", func(c *Cluster, _ *Facts) { c.Spec.Restores++; c.each("a", unprepared) }, nil, ""},
		{"but not for a silent node's", "b", func(c *Cluster, _ *Facts) { c.Spec.Restores++; c.each("a", unprepared); c.each("a", silent) }, []Step{ApplyAddons}, ""},
		{"nor for a new node's", "b", func(c *Cluster, _ *Facts) { c.Spec.Restores++; c.each("a", blank); c.each("a", unprepared) }, []Step{IssueToken, ApplyAddons}, ""},
		{"add-ons wait for the API servers", "b", func(c *Cluster, _ *Facts) { c.upgrading(); c.Spec.Restores++ }, []Step{UpgradeCluster}, ""},
		{"no second node is ready", "b", func(c *Cluster, _ *Facts) { c.Progress.Spread = false; c.each("acd", notReady) }, nil, ""},
		{"the first is not ready", "b", func(c *Cluster, _ *Facts) { c.Progress.Spread = false; c.each("b", notReady) }, nil, ""},
		{"an adopted DNS stays", "b", func(c *Cluster, _ *Facts) { c.Progress.Spread, c.Spec.Adopted = false, true }, nil, ""},
		{"no API server is left to spare", "c", func(c *Cluster, _ *Facts) { c.each("bcd", func(m *Member) { m.Stale, m.Serving = true, false }) }, []Step{Restart}, ""},

		{"leave", "a", func(c *Cluster, _ *Facts) { c.Spec.Leaving = []string{"a"} }, []Step{Leave}, ""},
		{"has left", "a", func(c *Cluster, _ *Facts) { c.Spec.Leaving = []string{"a"}; c.each("a", blank) }, nil, ""},
		{"forget", "b", func(c *Cluster, _ *Facts) { c.Spec.Leaving = []string{"x"} }, []Step{Forget}, ""},
		{"disable", "b", func(c *Cluster, _ *Facts) { c.Spec.Disabled = true }, []Step{Reset}, ""},
		{"of a former cluster", "a", func(_ *Cluster, f *Facts) { f.Foreign = true }, []Step{Reset}, ""},
	} {
		c, f := running(), Facts{Name: test.node, Now: now, Downloaded: true, HasToken: true}
		test.edit(c, &f)
		got := Next(*c, f)
		if !slices.Equal(got.Steps, test.steps) || !strings.Contains(got.Waiting, test.waiting) || (got.Waiting == "") != (test.waiting == "") {
			t.Errorf("%s: got %q, want %q and %q", test.name, got, test.steps, test.waiting)
		}
	}
}

// In whatever order the nodes act, go down and return, the skew holds, at most one node that is up is
// drained by choice, and the upgrade ends.
func TestUpgradeInAnyOrder(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+60; seed++ {
		random, c := rand.New(rand.NewPCG(seed, 0)), running()
		c.Spec.Version = newer
		applies := 0
		for turn := 0; turn < 100 || !c.Done(); turn++ {
			m := &c.Members[random.IntN(len(c.Members))]
			m.Live = turn >= 60 || random.IntN(5) > 0
			m.Active = m.Live
			if turn > 1000 {
				t.Fatalf("seed %d: the upgrade does not end: %+v", seed, c)
			}
			if !m.Live {
				continue
			}
			for _, step := range Next(*c, Facts{Name: m.Name, Now: now, Downloaded: true}).Steps {
				switch step {
				case Pin:
					c.Progress.Pinned = c.Spec.Release()
				case Pull:
					m.Prepared = c.Spec.Release()
				case ApplyAddons:
					c.Progress.Applied = c.Spec.Release()
				case UpgradeCluster:
					applies++
					upgraded(m)
				case UpgradeControlPlane:
					upgraded(m)
				case UpgradeKubelet:
					_, early := c.first(c.apiServerOutdated)
					_, another := c.first(func(o Member) bool { return o.Live && o.Upgrading })
					if early || another && !m.Upgrading {
						t.Fatalf("seed %d: %s upgrades its kubelet in %+v", seed, m.Name, c)
					}
					m.Upgrading = !m.Upgrading
					m.Configured, m.Kubelet = newer, newer
				}
			}
		}
		if applies != 1 {
			t.Fatalf("seed %d: %d nodes have upgraded the cluster", seed, applies)
		}
	}
}

func TestDone(t *testing.T) {
	for name, edit := range map[string]func(*Member){
		"not ready":     func(m *Member) { m.Ready = false },
		"not serving":   func(m *Member) { m.Serving = false },
		"agent is dead": func(m *Member) { m.Active = false },
		"old report":    func(m *Member) { m.Generation-- },
		"stale":         func(m *Member) { m.Stale = true },
		"failing":       func(m *Member) { m.Failure = &Failure{Step: Renew} },
		"other role":    func(m *Member) { m.Role = Worker },
		"still drained": func(m *Member) { m.Upgrading = true },
	} {
		c := running()
		if !c.Done() {
			t.Fatal("the premise is not done")
		}
		c.each("d", edit)
		if c.Done() {
			t.Errorf("%s counts as done", name)
		}
	}
}

func TestChecks(t *testing.T) {
	setup := func(edit func(*Cluster)) error { c := running(); edit(c); return c.CheckSetup() }
	upgrade := func(to Version, edit func(*Cluster)) error { c := running(); edit(c); return c.CheckUpgrade(to) }
	removal := func(name string, force bool, edit func(*Cluster)) error {
		c := running()
		edit(c)
		return c.CheckRemoval(name, force)
	}
	same := func(*Cluster) {}
	for i, test := range []struct {
		err  error
		want string
	}{
		{setup(same), ""},
		{setup(func(c *Cluster) { c.Spec.Version = Version{32, 0} }), "1.33 and later"},
		{setup(func(c *Cluster) { c.Members = c.Members[:1] }), "no node has the label"},
		{setup(func(c *Cluster) { c.Members[0].Role = "master" }), "must be control-plane or worker"},
		{setup(func(c *Cluster) { c.Members[0].Address = netip.IPv6Loopback() }), "IPv4 only"},
		{setup(func(c *Cluster) { c.Spec.PodNetwork = netip.MustParsePrefix("10.96.0.0/16") }), "overlaps"},
		{setup(func(c *Cluster) { c.Spec.PodNetwork = netip.MustParsePrefix("10.1.0.0/23") }), "too small"},
		{setup(func(c *Cluster) { c.Spec.ServiceNetwork = netip.MustParsePrefix("192.0.2.0/24") }), "contains the address of a"},
		{setup(func(c *Cluster) { c.Others = []Member{{Name: "x", Address: c.Spec.ServiceNetwork.Addr().Next()}} }), "contains the address of x"},
		{setup(func(c *Cluster) { c.Spec.PodNetwork = netip.MustParsePrefix("172.16.0.0/12") }), "boxd's default network"},
		{setup(func(c *Cluster) { c.Spec.ServiceNetwork = netip.MustParsePrefix("172.17.4.0/24") }), "boxd's default network"},
		{setup(func(c *Cluster) { c.Spec.Addons = []Addon{"../base"} }), "unknown add-on"},
		{upgrade(newer, same), ""},
		{upgrade(newer, func(c *Cluster) { c.each("a", down) }), ""},
		{upgrade(newer, func(c *Cluster) { c.each("b", down) }), "b is down"},
		{upgrade(Version{33, 3}, same), "downgraded"},
		{upgrade(Version{35, 0}, func(c *Cluster) { c.upgrading(); c.each("bcd", upgraded) }), "skip a minor"},
		{upgrade(older, func(c *Cluster) { c.upgrading() }), ""},
		{upgrade(older, func(c *Cluster) { c.upgrading(); c.each("b", upgraded) }), "downgraded"},
		{upgrade(older, func(c *Cluster) { c.upgrading(); c.Members[1].APIServer = newer }), "downgraded"},
		{upgrade(newer, func(c *Cluster) { c.Strays = []string{"x"} }), "x has lost its label"},
		{removal("b", false, same), ""},
		{removal("x", true, same), "has the label"},
		{removal("x", true, func(c *Cluster) { c.Strays = []string{"x"} }), "label it again"},
		{removal("a", false, func(c *Cluster) { c.each("a", down) }), "use --force"},
		{removal("a", true, func(c *Cluster) { c.each("a", down) }), ""},
		{removal("b", true, func(c *Cluster) { c.each("cd", down) }), "no other node"},
	} {
		if got := fmt.Sprint(test.err); (test.err == nil) != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("case %d: got %s, want %q", i, got, test.want)
		}
	}
}

func TestApprovable(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	request := func(name, user, subject, dns, address string) Request {
		der, err := x509.CreateCertificateRequest(nil, &x509.CertificateRequest{
			Subject: pkix.Name{CommonName: subject}, DNSNames: strings.Fields(dns), IPAddresses: []net.IP{net.ParseIP(address)},
		}, key)
		if err != nil {
			t.Fatal(err)
		}
		return Request{name, user, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})}
	}
	const a, b = "system:node:a", "system:node:b"
	got := running().Approvable([]Request{
		request("own", a, a, "a", "192.0.2.1"),
		request("other address", a, a, "a", "192.0.2.2"),
		request("other name", a, a, "a kubernetes.default", "192.0.2.1"),
		request("other subject", a, b, "a", "192.0.2.1"),
		request("other user", "mallory", a, "a", "192.0.2.1"),
		{"no request", a, []byte("text")},
	})
	if !slices.Equal(got, []string{"own"}) {
		t.Errorf("approves %q", got)
	}
}

func TestDaemonSetMustRunOnEveryReadyNode(t *testing.T) {
	pods := []Pod{{Node: "a", Ready: true}, {Node: "b", Ready: true}, {Node: "c", Ready: true}}
	verdict := running().Judge(now, Observed{DNS: true, Workloads: []Workload{{Name: "flannel", Nodes: 4, Pods: pods}}})
	if !slices.Equal(verdict.Problems, []string{"flannel: it runs on 3 of 4 nodes"}) {
		t.Errorf("got %q", verdict.Problems)
	}
}
