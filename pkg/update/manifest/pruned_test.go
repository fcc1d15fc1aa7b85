package manifest

import (
	"fmt"
	"testing"
	"time"
)

func TestPrunedReleasesAreFoundByPlatformAndVersion(t *testing.T) {
	const metal = "x86-64/metal"
	m := Manifest{Pruned: []Pruned{
		{Platform: DefaultPlatform, Version: "1", RootHash: "a"},
		{Platform: DefaultPlatform, Version: "2", RootHash: "b"},
		{Platform: metal, Version: "1", RootHash: "c"},
	}}
	for _, want := range m.Pruned {
		if got, ok := m.FindPruned(want.Platform, want.Version); !ok || got != want {
			t.Errorf("got %+v, %t; want %+v", got, ok, want)
		}
	}
	if got, ok := m.FindPruned(metal, "2"); ok {
		t.Errorf("found %+v", got)
	}
}

func TestFirstOfferedIsTheEarliestStart(t *testing.T) {
	first := time.Unix(1e9, 0)
	r := Release{Channels: map[string]Rollout{}}
	for i := range 20 {
		r.Channels[fmt.Sprint("channel", i)] = Rollout{Start: first.AddDate(0, 0, i)}
	}
	for range 10 { // a map is read in another order each time
		if got := r.FirstOffered(); !got.Equal(first) {
			t.Fatalf("got %v, want %v", got, first)
		}
	}
}
