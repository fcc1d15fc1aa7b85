package release

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

func TestFailedRotationKeepsTheOldKeys(t *testing.T) {
	for file, want := range map[string]string{"snapshot.json": "no space", "2.root.json": "keep every file"} {
		r := clone(t, template)
		r.beforeWrite = func(name string) error {
			if strings.HasSuffix(name, file) {
				return syscall.ENOSPC
			}
			return nil
		}
		fails(t, r.RotateWith([]string{"root"}, Quorum{Keys: 1}, nil), want)
		r.beforeWrite = nil
		require.NoError(t, r.Refresh(RefreshOptions{}))
		r.Keys = clone(t, template).Keys
		require.NoError(t, r.Refresh(RefreshOptions{Root: true}))
		verified(t, r)
	}
}

func TestGapInTheRootsIsRefused(t *testing.T) {
	r := clone(t, template)
	for range 2 {
		require.NoError(t, r.Refresh(RefreshOptions{Root: true}))
	}
	require.NoError(t, os.Remove(filepath.Join(r.Dir, tufclient.MetadataFile("root", 2))))
	fails(t, r.Refresh(RefreshOptions{}), "lacks metadata/2.root.json")
}

func TestForgedLifetimeIsNotInherited(t *testing.T) {
	r := clone(t, template)
	require.NoError(t, r.locked(func(s *state) error {
		keys, err := r.unlock(s.root, "snapshot", "timestamp")
		require.NoError(t, err)
		return r.publish(s, keys, 100*365*day)
	}))
	require.NoError(t, r.RotateWith([]string{"timestamp"}, Quorum{}, nil))
	s, err := loadPublic(r.Dir)
	require.NoError(t, err)
	if time.Until(s.timestamp.Expires) > defaultLifetime {
		t.Errorf("the timestamp expires on %v", s.timestamp.Expires)
	}
}
