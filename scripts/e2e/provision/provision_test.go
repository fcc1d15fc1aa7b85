package provision

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func starter(t *testing.T) sequence.Start {
	need.Root(t)
	corebox := filepath.Join(sequence.Build(t), "corebox")
	return func(t *testing.T) sequence.World {
		return &world{node: newNode(t, corebox), precious: map[string]string{}, decided: map[string]bool{}}
	}
}

func TestGenerated(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 2, Steps: 20}, starter(t))
}

// TestFailedOnce replays sequences that have found a fault.
func TestFailedOnce(t *testing.T) {
	start := starter(t)
	files, err := filepath.Glob("testdata/*.steps")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			steps, err := os.ReadFile(file)
			require.NoError(t, err)
			sequence.Replay(t, start, string(steps))
		})
	}
}
