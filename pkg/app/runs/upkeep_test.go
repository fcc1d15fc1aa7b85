package runs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGrowthIsPerDay(t *testing.T) {
	var u Upkeep
	u.Measure(1000, at(0, 0))
	u.Measure(1100, at(1, 0))
	require.EqualValues(t, 1100, u.Size)
	require.Nil(t, u.Growth, "an hour says nothing")
	u.Measure(1600, at(0, 0).Add(48*time.Hour))
	require.EqualValues(t, 300, *u.Growth)
	u.Measure(1500, at(0, 0).Add(72*time.Hour))
	require.EqualValues(t, -100, *u.Growth)
}

func TestWhichUpkeepCounts(t *testing.T) {
	old, passed, damaged := Upkeep{ID: 1, Serial: 1}, Upkeep{ID: 1, Serial: 2, Checked: at(1, 0)}, Upkeep{ID: 1, Serial: 2}
	records := []Record{{Upkeep: passed}, {Upkeep: old}, {}, {Upkeep: Upkeep{ID: 2, Serial: 9}}}
	require.Equal(t, passed, LatestUpkeep(records, 1))
	require.Equal(t, Upkeep{ID: 3}, LatestUpkeep(records, 3))
	require.Equal(t, damaged, LatestUpkeep(append(records, Record{Upkeep: damaged}), 1))
}
