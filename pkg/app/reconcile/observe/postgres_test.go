package observe

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheVersionsOfPostgresAreFoundInEachUsualLayout(t *testing.T) {
	top := t.TempDir()
	for dir, text := range map[string]string{"pgdata": "9.6\n", "pgdata/base": "1\n", "18/docker": "18\n", "too/far/down": "17\n", "other": "secret"} {
		require.NoError(t, os.MkdirAll(filepath.Join(top, dir), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(top, dir, "PG_VERSION"), []byte(text), 0o600))
	}
	require.Equal(t, []string{"18", "9.6"}, VersionsOfPostgres(top))
	require.Equal(t, []string{"9.6"}, VersionsOfPostgres(filepath.Join(top, "pgdata")))

	require.Equal(t, "18", project.PostgresOf([]string{"PATH=/bin", "PG_MAJOR=18"}))
	require.Empty(t, project.PostgresOf([]string{"PG_MAJOR=18", "PGTARGET=18"}))
}
