package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

func noon() time.Time { return time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC) }

// releases reads words such as "2,required,paused"; a release is on stable unless it says beta.
func releases(text string) (m manifest.Manifest) {
	for word := range strings.FieldsSeq(text) {
		phrases := strings.Split(word, ",")
		has := func(s string) bool { return slices.Contains(phrases, s) }
		r := manifest.Release{Image: payload.Image{Version: phrases[0]}, Required: has("required")}
		channel, rollout := "stable", manifest.Rollout{Start: noon(), Paused: has("paused")}
		switch {
		case has("beta"):
			channel = "beta"
		case has("withdrawn"):
			r.Withdrawn = "eats data"
		case has("slow"):
			rollout.Waves = []manifest.Wave{{Seconds: 7200, Percent: 100}}
		case has("slower"):
			rollout.Waves = []manifest.Wave{{Seconds: 14400, Percent: 100}}
		case has("canary"):
			rollout.Waves = []manifest.Wave{{Percent: 10}}
		}
		r.Channels = map[string]manifest.Rollout{channel: rollout}
		if has("paused-on-edge") {
			r.Channels["edge"] = manifest.Rollout{Paused: true}
		}
		m.Releases = append(m.Releases, r)
	}
	return m
}

func TestSelect(t *testing.T) {
	rejected := func(version string) Policy { return Policy{Rejected: map[string]string{version: "bad"}} }
	for _, test := range []struct {
		releases      string
		policy        Policy
		version, hold string
	}{
		{"1 2", Policy{}, "", UpToDate},
		{"1 2,withdrawn", Policy{}, "", UpToDate},
		{"3 9 10", Policy{}, "10", ""},
		{"3 4,beta 5,withdrawn", Policy{}, "3", ""},
		{"3,paused", Policy{}, "3", "paused"},
		{"3,slow 4,paused", Policy{}, "3", "wave"},
		{"3,canary", Policy{}, "3", "does not include"},
		{"3 4,slow", Policy{}, "3", ""},
		{"3,slow 4,slower", Policy{}, "3", "wave"},
		{"3,slower 4,slow", Policy{}, "4", "wave"},
		{"3,paused 4,slow", Policy{}, "4", "wave"},
		{"3,beta", Policy{}, "", "no release in channel"},
		{"3,paused-on-edge", Policy{}, "3", ""},
		{"3,beta,paused-on-edge", Policy{Version: "3", AnyChannel: true}, "3", "paused"},
		{"3,required 4,paused", Policy{Version: "4"}, "4", "paused"},
		{"3 4,required", Policy{Version: "3"}, "3", ""},
		{"2", Policy{Version: "2", AllowDowngrade: true}, "", UpToDate},
		{"3 4", rejected("4"), "", "rejected"},
		{"3 4", rejected("3"), "4", ""},
		{"3 4,withdrawn", rejected("4"), "3", ""},
		{"2,required 3,required,slow 4,required 5", Policy{}, "3", ""},
		{"3,required,withdrawn 4", Policy{}, "4", ""},
		{"3,required,paused 4", Policy{}, "3", "4 requires 3 first"},
		{"3,required 4", rejected("3"), "", "rejected"},
		{"3,required 4 5", Policy{Version: "4"}, "3", ""},
		{"3,slow 4", Policy{Version: "3"}, "3", ""},
		{"3,beta", Policy{Version: "3"}, "", "not in channel"},
		{"3,beta", Policy{Version: "3", AnyChannel: true}, "3", ""},
		{"3,beta,paused", Policy{Version: "3", AnyChannel: true}, "3", "paused"},
		{"3,withdrawn", Policy{Version: "3"}, "", "eats data"},
		{"3", Policy{Version: "7"}, "", "no signed release"},
		{"1", Policy{Version: "1"}, "", "downgrade"},
		{"1", Policy{Version: "1", AllowDowngrade: true}, "1", ""},
	} {
		p := test.policy
		p.Running, p.Channel, p.Now, p.Position = "2", "stable", noon(), func(string) float64 { return 0.5 }
		got := Select(releases(test.releases), p)
		if got.Version() != test.version || !strings.Contains(got.Hold, test.hold) || (got.Hold == "") != (test.hold == "") {
			t.Errorf("%s, %+v: %q, %q", test.releases, test.policy, got.Version(), got.Hold)
		}
		if unknown := strings.HasPrefix(test.hold, "no "); got.Unknown != unknown {
			t.Errorf("%s, %+v: unknown is %t", test.releases, test.policy, got.Unknown)
		}
		if test.hold == "wave" && !got.At.Equal(noon().Add(time.Hour)) {
			t.Errorf("the middle of a two-hour wave is at %v", got.At)
		}
	}
}

// The channels are a map, which is read in another order each time.
func TestSelectSeesAPauseInAnyChannel(t *testing.T) {
	p := Policy{Running: "2", Channel: "stable", Now: noon(), Version: "3", AnyChannel: true}
	for range 300 {
		if got := Select(releases("3,beta,paused-on-edge"), p); !strings.Contains(got.Hold, "paused") {
			t.Fatalf("the hold is %q", got.Hold)
		}
	}
}

func TestPositionsAreEvenAndIndependent(t *testing.T) {
	var first, both int
	for node := range 10000 {
		if Position(fmt.Sprint(node), "1") < 0.1 {
			if first++; Position(fmt.Sprint(node), "2") < 0.1 {
				both++
			}
		}
	}
	if first < 900 || first > 1100 || both < 60 || both > 140 {
		t.Errorf("of 10,000 nodes %d are in the first tenth, %d twice", first, both)
	}
}

func TestCheapest(t *testing.T) {
	r := manifest.Release{Payloads: []manifest.Payload{
		{Path: "full", Info: payload.Info{Size: 50}},
		{Path: "small", From: "a", Info: payload.Info{Size: 1}},
		{Path: "large", From: "b", Info: payload.Info{Size: 60}},
	}}
	for _, test := range [][3]string{{"a", "", "small"}, {"a", "small", "full"}, {"b", "", "full"}, {"c", "", "full"}, {"c", "full", ""}} {
		if p, ok := Cheapest(r, test[0], test[1:2]); p.Path != test[2] || ok != (test[2] != "") {
			t.Errorf("%q: %s", test, p.Path)
		}
	}
}
