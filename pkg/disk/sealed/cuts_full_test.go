//go:build full

package sealed

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The second cut comes when one copy of the header is torn or outdated already.
func TestTwoPowerCuts(t *testing.T) {
	n := newNode(t)
	keys := []string{n.recovery}
	shown := func(key string) error {
		keys = append(keys[:min(len(keys), 2)], key)
		return nil
	}
	policy := n.policy()
	for i, first := range n.disk.everyCut(t, func() error { return n.volume.Rotate(policy, shown) }) {
		if i%3 != 0 {
			continue
		}
		v, err := Open(first, diskSize)
		require.NoError(t, err)
		require.NoError(t, v.UseKey(n.volumeKey))
		for j, second := range first.everyCut(t, func() error { return v.Rotate(policy, shown) }) {
			if !slices.ContainsFunc(keys, func(key string) bool { return n.opens(second, key) }) {
				t.Errorf("cuts %d and %d: no key opens the volume", i, j)
			}
		}
	}
}
