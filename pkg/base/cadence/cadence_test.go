package cadence

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestChecksMeetAndAreNeverLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin = time.Now()
		slow := Next(2 * time.Second)
		time.Sleep(1300 * time.Millisecond)
		require.True(t, Wait(t.Context(), time.Second))
		require.Equal(t, 2*time.Second, time.Since(origin))
		require.Zero(t, time.Since(<-slow))
		require.Equal(t, time.Second, Until(time.Second))
	})
}
