package payload

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// Deployed nodes apply what later releases create, so the decoder must not drift. If this
// test fails, undo the change or give it a new magic; do not regenerate the files.
func TestStoredDeltaStillApplies(t *testing.T) {
	var stored struct {
		Info  Info
		Image Image
	}
	require.NoError(t, json.Unmarshal(read(t, "testdata", "cbp1.json"), &stored))
	n := update{data: read(t, "testdata", "cbp1.delta"), info: stored.Info, want: stored.Image}.node(t)
	n.OldRoot = section(slices.Concat(noise(1, 10000), payloadtest.Program(5000, 0), []byte("1"), make([]byte, 4096)))
	n.OldUKI = section(read(t, "testdata", "cbp1.old-uki"))
	require.NoError(t, Apply(t.Context(), n.Job))
}
