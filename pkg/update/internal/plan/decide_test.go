package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A node on stable runs version 3.
func onThree() Policy {
	return Policy{Running: "3", Channel: "stable", Now: noon(), Position: func(string) float64 { return 0.5 }}
}

func TestFleetRollback(t *testing.T) {
	const recalled, older = "1 2 3,withdrawn", "2 is older than 3"
	for name, test := range map[string]struct {
		releases, channel, to string // the decision is about 3
		orders                Orders
		version, hold         string
		recall                bool
	}{
		"follows":                     {releases: recalled, to: "2", version: "2", recall: true},
		"goes further back":           {releases: recalled, to: "1", version: "1", recall: true},
		"ignores the target's pause":  {releases: "2,paused 3,withdrawn", to: "2", version: "2", recall: true},
		"only withdrawn":              {releases: recalled, hold: UpToDate},
		"not withdrawn":               {releases: "2 3", to: "2", hold: UpToDate},
		"for another channel":         {releases: recalled, channel: "beta", to: "2", hold: UpToDate},
		"target withdrawn":            {releases: "1 2,withdrawn 3,withdrawn", to: "2", hold: UpToDate},
		"target unknown":              {releases: "1 3,withdrawn", to: "2", hold: UpToDate},
		"target failed here":          {releases: recalled, to: "2", orders: Orders{Failed: map[string]string{"2": "x"}}, hold: "3 was rolled back to 2, which was rejected"},
		"a fix is ready":              {releases: recalled + " 4", to: "2", version: "4"},
		"a fix is in a later wave":    {releases: recalled + " 4,slow", to: "2", version: "2", recall: true},
		"pinned":                      {releases: recalled, to: "2", orders: Orders{Pin: "3"}, hold: "pinned to 3"},
		"pinned to the target":        {releases: recalled, to: "2", orders: Orders{Pin: "2"}, hold: older},
		"operator wants another":      {releases: recalled, to: "2", orders: Orders{InProgress: "1", Requested: true}, version: "1"},
		"needs no grant":              {releases: recalled + " 4", to: "2", orders: Orders{Omaha: true}, version: "2", recall: true},
		"granted":                     {releases: recalled, to: "2", orders: Orders{Omaha: true, Granted: "2"}, version: "2", recall: true},
		"server cannot choose target": {releases: recalled, to: "2", orders: Orders{Omaha: true, Granted: "1"}, version: "2", recall: true},
		"server cannot downgrade":     {releases: recalled, orders: Orders{Omaha: true, Granted: "2"}, hold: older},
		"server grants a fix":         {releases: recalled + " 4", to: "2", orders: Orders{Omaha: true, Granted: "4"}, version: "4"},
		"server holds the group":      {releases: recalled, to: "2", orders: Orders{Omaha: true, Held: "paused"}, version: "2", hold: "paused", recall: true},
	} {
		m := releases(test.releases)
		if test.to != "" {
			channel := test.channel
			if channel == "" {
				channel = "stable"
			}
			three := slices.IndexFunc(m.Releases, func(r manifest.Release) bool { return r.Image.Version == "3" })
			m.Releases[three].Rollback = &manifest.Rollback{To: map[string]string{channel: test.to}}
		}
		got := Decide(m, onThree(), test.orders)
		holdMatches := strings.HasPrefix(got.Hold, test.hold) && (got.Hold == "") == (test.hold == "")
		if got.Version() != test.version || got.Recall != test.recall || !holdMatches {
			t.Errorf("%s: version %q, hold %q, recall %v", name, got.Version(), got.Hold, got.Recall)
		}
	}
}

func TestWhoMayLeaveTheChannel(t *testing.T) {
	for name, test := range map[string]struct {
		orders Orders
		want   string
	}{
		"an operator":            {Orders{InProgress: "4", Requested: true}, "4"},
		"a pin":                  {Orders{Pin: "4"}, "4"},
		"a server":               {Orders{Omaha: true, Granted: "4"}, ""},
		"a step under way":       {Orders{Omaha: true, Granted: "4", InProgress: "4"}, "4"},
		"another step under way": {Orders{Omaha: true, Granted: "4", InProgress: "5"}, ""},
	} {
		if got := Decide(releases("3 4,beta"), onThree(), test.orders); got.Version() != test.want {
			t.Errorf("%s: offers %q, want %q", name, got.Version(), test.want)
		}
	}
}

func TestNamingAVersionRetriesItAndAllowsNoDowngrade(t *testing.T) {
	m, p := releases("2 3 4"), onThree()
	p.Rejected = map[string]string{"4": "bad"}
	if got := Select(m, p.Named("4", false)); got.Version() != "4" || len(p.Rejected) != 1 {
		t.Errorf("the hold is %q, and the node has rejected %v", got.Hold, p.Rejected)
	}
	if got := Select(m, p.Named("2", false)); got.Version() != "" {
		t.Errorf("offers %s", got.Version())
	}
}

func TestAcceptable(t *testing.T) {
	p := onThree()
	p.Rejected, p.AllowDowngrade = map[string]string{"5": "bad"}, true
	got := Acceptable(releases("2 3 4 5 6,beta 7,withdrawn 8,paused 9,slow"), p)
	if !slices.Equal(got, []string{"4", "9"}) {
		t.Errorf("%q", got)
	}
}

// rooted gives each release a root hash that depends on its version and its publisher.
func rooted(publisher, text string) manifest.Manifest {
	m := releases(text)
	for i, r := range m.Releases {
		m.Releases[i].Image.RootHash = publisher + r.Image.Version
	}
	return m
}

func TestWithdrawalsOutlastTheManifest(t *testing.T) {
	seen := Withdrawals{}.Learn(rooted("a", "3 4,withdrawn"))
	for name, test := range map[string]struct {
		m       manifest.Manifest
		orders  Orders
		version string
	}{
		"stale copy":         {m: rooted("a", "3 4")},
		"pinned":             {m: rooted("a", "3 4"), orders: Orders{Pin: "4"}},
		"requested":          {m: rooted("a", "3 4"), orders: Orders{InProgress: "4", Requested: true}},
		"granted":            {m: rooted("a", "3 4"), orders: Orders{Omaha: true, Granted: "4"}},
		"required step":      {m: rooted("a", "3 4,required 5"), version: "5"},
		"another repository": {m: rooted("b", "3 4"), version: "4"},
	} {
		known := seen.Learn(test.m)
		got := Decide(known.Apply(test.m), onThree(), test.orders)
		if got.Version() != test.version {
			t.Errorf("%s: offers %q, want %q", name, got.Version(), test.version)
		}
		if test.m.Releases[1].Withdrawn != "" {
			t.Errorf("%s: the manifest itself changed", name)
		}
	}
}

func TestWithdrawalsHideNoOther(t *testing.T) {
	m := rooted("a", "3 4,withdrawn")
	if got := (Withdrawals{}).Learn(m); len(got) != 1 {
		t.Errorf("learned %+v", got)
	}
	if got := (Withdrawals{}).Apply(m); got.Releases[1].Withdrawn == "" {
		t.Error("a withdrawal that is not on the list was undone")
	}
}

func TestWithdrawalsAreLimited(t *testing.T) {
	var all Withdrawals
	for i := range maxWithdrawals + 1 {
		m := rooted("a", fmt.Sprint(i, ",withdrawn"))
		all = all.Learn(m).Learn(m)
	}
	if len(all) != maxWithdrawals || all.Reason("a0") != "" || all.Reason("a1") == "" {
		t.Errorf("%d withdrawals, beginning with %+v", len(all), all[0])
	}
}
