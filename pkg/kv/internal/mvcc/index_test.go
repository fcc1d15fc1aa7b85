package mvcc

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestByKey sorts keys that begin alike, end in zeros, and come again.
func TestByKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var versions []*Version
	var entries []entry
	for i := range 20_000 {
		key := []byte("/registry/pods/")
		for range random.IntN(20) {
			key = append(key, "\x00\x00\x01z"[random.IntN(4)])
		}
		versions = append(versions, NewVersion(key, nil, 0, int64(i), 0, 1, 0))
		entries = append(entries, entry{at: i})
	}
	byKey(versions, entries, 3)
	if !slices.IsSortedFunc(entries, func(a, b entry) int {
		if c := bytes.Compare(versions[a.at].Key(), versions[b.at].Key()); c != 0 {
			return c
		}
		return a.at - b.at
	}) {
		t.Error("not sorted")
	}
}
