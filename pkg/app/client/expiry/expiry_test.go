//go:build full

package expiry

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestARepositoryOfAServicesOwnIsExpiredByRestic(t *testing.T) {
	need.Programs(t, "restic")
	t.Setenv("RESTIC_CACHE_DIR", t.TempDir())
	t.Setenv("RESTIC_PASSWORD_FILE", "/of/another/repository")
	request := Request{Destination: t.TempDir(), Password: "of-the-backups", Now: time.Now()}
	r := repository{settings: saved.Repository(project.ClusterBackup{Password: request.Password})}
	r.settings.Repository = request.Destination
	run := func(args ...string) {
		_, err := r.runOnce(t.Context(), args...)
		require.NoError(t, err)
	}
	_, err := Plan(t.Context(), request)
	require.ErrorContains(t, err, "neither a saved cluster nor a repository")

	run("init")
	file := filepath.Join(t.TempDir(), "rows")
	for n, days := range []int{90, 10, 1} {
		require.NoError(t, os.WriteFile(file, fmt.Append(nil, days), 0o600))
		tags := fmt.Sprintf("db,cluster=c,by=schedule,run=%d,keep=last:1", n)
		run("backup", file, "--host", "shop", "--tag", tags, "--time", request.Now.AddDate(0, 0, -days).Format(time.DateTime))
	}
	steps, err := Plan(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, steps, 1)
	require.Equal(t, []int{3, 1, 1}, []int{steps[0].Snapshots, steps[0].Expired, steps[0].Protected})

	require.NoError(t, steps[0].Run(t.Context()))
	left, err := r.list(t.Context())
	require.NoError(t, err)
	require.Len(t, left, 2)
	require.NotContains(t, fmt.Sprint(left), "run=0")
}
