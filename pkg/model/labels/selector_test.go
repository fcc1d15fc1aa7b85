package labels

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func selector(t testing.TB, text string) Selector {
	t.Helper()
	s, err := ParseSelector(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSelector(t *testing.T) {
	labels := Labels{"role": "web", "ssd": ""}
	for text, want := range map[string]bool{
		"": true, " ": true, "role=web": true, "role==web": true, " role = web , ssd ": true, "ssd=": true, "zone!=a": true, "!zone": true,
		"role=db": false, "role!=web": false, "!ssd": false, "zone": false, "zone=": false, "role=web,zone=a": false, "Role=web": false,
	} {
		if got := selector(t, text).Matches(labels); got != want {
			t.Errorf("%q matches: %v", text, got)
		}
	}
	for _, text := range []string{",", "a,", "=b", "!", "!a=b", "a=b=c", "a!==b", "a in (b)", "a=*", "a=b,a=c", "a,!a", "a=b,a!=b", "a=\x00", strings.Repeat("a,", 16) + "a"} {
		if s, err := ParseSelector(text); err == nil {
			t.Errorf("%q is read as %q", text, s)
		}
	}
}

// TestOverlaps compares with a search through all labels that make a difference.
func TestOverlaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() (s Selector) {
		for range random.IntN(4) {
			s = append(s, term{string("ab"[random.IntN(2)]), string("xy"[random.IntN(2)]), random.IntN(3) == 0, random.IntN(2) == 0})
		}
		return s
	}
	for range 5000 {
		s, other, want := pick(), pick(), false
		for i := range 16 {
			labels := Labels{}
			for key, choice := range map[string]int{"a": i % 4, "b": i / 4} {
				if choice < 3 {
					labels[key] = string("xyz"[choice])
				}
			}
			want = want || s.Matches(labels) && other.Matches(labels)
		}
		if s.Overlaps(other) != want {
			t.Fatalf("%q and %q overlap: %v", s, other, want)
		}
	}
}

func FuzzSelector(f *testing.F) {
	f.Add("role=web, zone!=a,!x,y,z==")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSelector(text); err == nil && !slices.Equal(s, selector(t, s.String())) {
			t.Errorf("%q does not survive being written as %q", text, s)
		}
	})
}

func TestEqualSelectorsHaveOneText(t *testing.T) {
	var s Selector
	if err := s.UnmarshalText([]byte("ssd, zone!=a, role==web, !canary, ssd")); err != nil {
		t.Fatal(err)
	}
	if text, err := s.MarshalText(); err != nil || string(text) != "!canary,role=web,ssd,zone!=a" {
		t.Errorf("got %q, %v", text, err)
	}
}
