//go:build !client

package nodectl

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/health"
)

func TestTheImagesChecksStartNoProgram(t *testing.T) {
	checks, err := health.Load([]string{"../../../rootfs/usr/lib/corebox/health.d"})
	require.NoError(t, err)
	require.NotEmpty(t, checks)
	builtins := probes()
	for command := range builtins {
		builtins[command] = func(context.Context) error { return nil } // this host is no node
	}
	t.Setenv("PATH", "")
	require.Empty(t, builtins.Run(t.Context(), checks))
}
