package manifest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Whatever releases the records pass through, the result is the difference of the two ends.
func TestChangesBetweenEqualsDiff(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var m Manifest
		var contents []map[string]string
		for i := range 6 {
			versions := map[string]string{}
			for range 4 {
				versions[fmt.Sprint("p", random.IntN(5))] = fmt.Sprint(random.IntN(3))
			}
			r := published(fmt.Sprint(i))
			if i > 0 {
				since := random.IntN(i)
				diff := Diff(contents[since], versions)
				r.Changes = &Changes{Since: fmt.Sprint(since), Packages: diff, Modules: diff}
			}
			m.Releases, contents = append(m.Releases, r), append(contents, versions)
		}
		from, to := random.IntN(6), random.IntN(6)
		got, ok := m.ChangesBetween(fmt.Sprint(from), fmt.Sprint(to))
		want := Diff(contents[from], contents[to])
		if !ok || !slices.Equal(got.Packages, want) || !slices.Equal(got.Modules, want) {
			t.Fatalf("from %d to %d: got %v, %v; want %v", from, to, got, ok, want)
		}
	}
}

func TestUnknownChanges(t *testing.T) {
	m := Manifest{Releases: []Release{published("1"), published("2"), published("3"), published("4")}}
	m.Releases[2].Changes = &Changes{Since: "2"}
	m.Releases[3].Changes = &Changes{Since: "4"}
	for _, pair := range [][2]string{{"1", "3"}, {"2.5", "3"}, {"3", "9"}, {"3", "4"}} {
		if got, ok := m.ChangesBetween(pair[0], pair[1]); ok {
			t.Errorf("%v: got %v", pair, got)
		}
	}
}

func TestChangeText(t *testing.T) {
	changes := Diff(map[string]string{"a": "1", "b": "1", "d": "1"}, map[string]string{"b": "2", "c": "1", "d": "1"})
	if got, want := fmt.Sprint(changes), "[a 1 (removed) b 1 -> 2 c 1 (added)]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := (Changes{Packages: changes, Modules: changes[:1]}).Summary(), "3 packages and 1 Go module"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChangesAreSafeToPrint(t *testing.T) {
	const escape = "\x1b[2J"
	for change, valid := range map[Change]bool{
		{Name: "libc6", From: "2.41~rc1", To: "1:2.41+deb13"}: true,
		{Name: strings.Repeat("a", maxChangeText)}:            true,
		{Name: strings.Repeat("a", maxChangeText+1)}:          false,
		{To: "1"}:                 false,
		{Name: "a b"}:             false,
		{Name: "a\u009b"}:         false,
		{Name: "a", From: escape}: false,
		{Name: "a", To: escape}:   false,
	} {
		r := published("2")
		r.Changes = &Changes{Since: "1", Modules: []Change{change}}
		if err := r.validate(); (err == nil) != valid {
			t.Errorf("%q: %v", change, err)
		}
	}
	r := published("2")
	r.Changes = &Changes{Since: escape}
	if r.validate() == nil {
		t.Error("accepted a control character in the older version")
	}
}
