package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyANewStopExcusesTheOtherServices(t *testing.T) {
	stopped := Revision{Stopped: []string{"db"}}
	require.True(t, stopped.stopsMoreThan(Revision{}))
	require.False(t, stopped.stopsMoreThan(stopped))
	require.False(t, Revision{}.stopsMoreThan(stopped))
}
