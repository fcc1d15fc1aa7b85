package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCompareAfterAReboot(t *testing.T) {
	h := newHost(t)
	h.enable("worker.service", "")
	h.enable("broken.service", failed)
	b := h.capture()
	h.clock = time.Hour
	require.NoError(t, h.node().Compare(t.Context(), b))
	for _, state := range []string{starting, failed} {
		h.enable("worker.service", state)
		require.ErrorContains(t, h.node().Compare(t.Context(), b), "unit worker.service: ")
	}
}
