package glob

import (
	_ "embed"
	"slices"
	"strings"
	"testing"
)

//go:embed testdata/gnu
var gnu string

func TestSameAsGNU(t *testing.T) {
	names := strings.Split("a abc ABC a.c .hid a]c a-c a*c a\\c [a] [a a1c é xéy a!c", " ")
	names = append(names, "a b")
	slices.Sort(names)
	for _, line := range strings.Split(strings.TrimSpace(gnu), "\n")[1:] {
		fields := strings.Split(line, "\t")
		var got []string
		for _, name := range names {
			if Match(fields[0], name, false) {
				got = append(got, name)
			}
		}
		want := fields[1:]
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s matches %q, want %q", fields[0], got, want)
		}
	}
}

func TestFold(t *testing.T) {
	for _, pattern := range []string{"readme*", "README.MD", "[Q-S]eadme.md", "[[:lower:]]EADME.md"} {
		if !Match(pattern, "ReadMe.md", true) {
			t.Errorf("%s does not match", pattern)
		}
	}
}

// Stars must not make the time grow like their number's power.
func TestManyStars(t *testing.T) {
	if Match(strings.Repeat("a*", 200)+"b", strings.Repeat("a", 5000), false) {
		t.Error("there is no b")
	}
}

func FuzzMatch(f *testing.F) {
	f.Add("a[!b-c]*\\", "abc")
	f.Add("[[:alpha:]", "\xff")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		Match(pattern, name, true) // must not panic
		if !strings.ContainsAny(name, "*?[\\") && !Match(name, name, false) {
			t.Errorf("%q does not match itself", name)
		}
	})
}
