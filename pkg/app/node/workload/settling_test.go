package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHowLongARestartIsWatched(t *testing.T) {
	require.Equal(t, settle, Settling{}.duration(sighting{}))
	require.Equal(t, settle, Settling{Limit: new(time.Hour)}.duration(sighting{}))
	require.Equal(t, time.Second, Settling{Limit: new(time.Second)}.duration(sighting{}))
	require.Zero(t, Settling{}.duration(sighting{hasPassed: true}))
}
