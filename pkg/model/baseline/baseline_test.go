package baseline

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAFailureOfWhatHasToWorkIsWorse(t *testing.T) {
	states := []State{Unknown, Works, Fails, Removed}
	for _, before := range states {
		for _, others := range states {
			b := Baseline[string]{States: map[string]State{"known": before}, Others: others}
			for _, now := range states {
				require.Equal(t, before == Works && now == Fails, b.IsWorse("known", now), "%+v, now %v", b, now)
				require.Equal(t, others == Works && now == Fails, b.IsWorse("new", now), "%+v, now %v", b, now)
			}
		}
	}
}

func TestExcusingAndExpectingDifferInWhatIsNew(t *testing.T) {
	require.False(t, Excusing("a").Expects("a"))
	require.True(t, Excusing("a").Expects("new"))
	require.True(t, Expecting("a").Expects("a"))
	require.False(t, Expecting("a").Expects("new"))
	require.Equal(t, []State{Works, Fails}, []State{Of(true), Of(false)})
}

func TestAnExcuseEndsWithItsFailure(t *testing.T) {
	failed := []State{Works, Unknown, Removed, Fails}
	require.Equal(t, []State{Unknown, Fails}, Lasting(failed, func(now State) State { return now }))
	require.Equal(t, []State{Works, Unknown, Removed, Fails}, failed)
}
