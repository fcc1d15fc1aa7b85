package manifest

import (
	"strings"
	"testing"
)

func withdrawn(version string, to map[string]string) Release {
	r := published(version)
	r.Withdrawn = "bad"
	if to != nil {
		r.Rollback = &Rollback{To: to}
	}
	return r
}

func TestRollbackTarget(t *testing.T) {
	m := Manifest{Format: Format, Releases: []Release{
		published("1"),
		published("2"),
		withdrawn("3", nil),
		withdrawn("4", map[string]string{"stable": "1", "beta": "2", "alpha": "3", "edge": "0.9"}),
		withdrawn("5", map[string]string{"stable": "4"}),
	}}
	if err := m.Validate(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, running, channel, want string }{
		{"a good release", "2", "stable", ""},
		{"an unpublished version", "9", "stable", ""},
		{"withdrawn without a decision", "3", "stable", ""},
		{"stable's target", "4", "stable", "1"},
		{"beta's target", "4", "beta", "2"},
		{"a channel without a decision", "4", "other", ""},
		{"the target is withdrawn", "4", "alpha", ""},
		{"the target is not published", "4", "edge", ""},
		{"the target is rolled back", "5", "stable", "1"},
	} {
		got, ok := m.RollbackTarget(c.running, c.channel)
		if got.Image.Version != c.want || ok != (c.want != "") {
			t.Errorf("%s: got %q, %v; want %q", c.name, got.Image.Version, ok, c.want)
		}
	}
}

func TestInvalidRollbacks(t *testing.T) {
	offered := withdrawn("2", map[string]string{"stable": "1"})
	offered.Withdrawn = ""
	for want, r := range map[string]Release{
		"not withdrawn":          offered,
		"not older":              withdrawn("2", map[string]string{"stable": "2"}),
		"cannot use the version": withdrawn("2", map[string]string{"stable": ""}),
		"cannot use the name":    withdrawn("2", map[string]string{"": "1"}),
	} {
		m := Manifest{Format: Format, Releases: []Release{published("1"), r}}
		if err := m.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if target, ok := m.RollbackTarget("2", "stable"); ok {
			t.Errorf("%s: leads to %s", want, target.Image.Version)
		}
	}
}
