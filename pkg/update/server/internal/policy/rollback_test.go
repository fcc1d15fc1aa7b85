package policy

import (
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestRollbackOffer(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		version, hold string
		change        func(g *Group, fix map[string]manifest.Rollout)
	}{
		"returns":    {"1", "", func(*Group, map[string]manifest.Rollout) {}},
		"a fix wins": {"3", "", func(_ *Group, fix map[string]manifest.Rollout) { fix["stable"] = manifest.Rollout{} }},
		"a later fix": {"1", "", func(_ *Group, fix map[string]manifest.Rollout) {
			fix["stable"] = manifest.Rollout{Start: now.Add(time.Hour)}
		}},
		"no percentage":    {"1", "", func(g *Group, _ map[string]manifest.Rollout) { g.Percent = 0 }},
		"its own halt":     {"1", "", func(g *Group, _ map[string]manifest.Rollout) { g.Failures = map[string]int{"2": 3} }},
		"a paused group":   {"", "rollback to 1 waits: group g is paused", func(g *Group, _ map[string]manifest.Rollout) { g.Paused = true }},
		"a failing target": {"", "is halted", func(g *Group, _ map[string]manifest.Rollout) { g.Failures = map[string]int{"1": 3} }},
		"another channel":  {"", "", func(g *Group, _ map[string]manifest.Rollout) { g.Channel = "beta" }},
	} {
		g, m := NewGroup("g", "stable"), releases("1", "2", "3")
		m.Releases[1].Withdrawn, m.Releases[1].Rollback = "bad", &manifest.Rollback{To: map[string]string{"stable": "1"}}
		clear(m.Releases[2].Channels)
		c.change(g, m.Releases[2].Channels)
		r, hold := g.Offer(m, &Node{ID: "a", Version: "2"}, now)
		if r.Image.Version != c.version || !strings.Contains(hold, c.hold) || (hold == "") != (c.hold == "") {
			t.Errorf("%s: got %q, %q; want %q, %q", name, r.Image.Version, hold, c.version, c.hold)
		}
	}
}
