package diskspace

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWorkLeavesInodesToTheServices(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1g,nr_inodes=2000"))
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	require.InDelta(t, 1000, SpareInodes(dir), 5)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := WhileItLasts(ctx, []string{dir}, func(ctx context.Context) error {
		for n := range 1100 {
			require.NoError(t, os.WriteFile(fmt.Sprint(dir, "/", n), nil, 0o600))
		}
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, ErrNoSpace)
	require.ErrorContains(t, err, "inodes")
}
