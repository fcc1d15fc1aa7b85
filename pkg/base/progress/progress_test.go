package progress

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOneLineIsDrawnAgainAndErased(t *testing.T) {
	var screen strings.Builder
	var now time.Time
	line := &Line{out: &screen, now: func() time.Time { return now }}
	line.Clear()
	line.Show("sending", 1<<20, 4<<20)
	line.Show("sending", 2<<20, 4<<20) // too soon
	now = now.Add(interval)
	line.Show("sending", 5<<20, 4<<20)
	line.Show("copying", 0, 0)
	line.Clear()
	line.Clear()
	require.Equal(t, []string{"", "sending [=====               ] 1.0M of 4.0M", "sending: 5.0M", "copying: 0", ""}, strings.Split(screen.String(), erase))
}

func TestOnlyATerminalGetsTheLine(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/log")
	require.NoError(t, err)
	line := New(file)
	require.Nil(t, line)
	line.Show("sending", 1, 2)
	line.Clear()
	require.NoError(t, file.Close())
	require.Nil(t, New(&strings.Builder{}))

	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	require.NoError(t, err)
	require.NotNil(t, New(terminal))
	require.NoError(t, terminal.Close())
}
