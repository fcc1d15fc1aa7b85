//go:build full

package restic_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// programOf returns a function that runs the restic of an image on a repository, and explains its result as a node does.
func programOf(t *testing.T, image, repository string) func(args ...string) error {
	_, version, _ := strings.Cut(image, ":")
	prefix, err := exec.Command("sh", "../../../../scripts/e2e/application/testdata/conda.sh", "restic="+version).Output()
	require.NoError(t, err)
	return func(args ...string) error {
		var said restic.Complaints
		cmd := exec.Command(strings.TrimSpace(string(prefix))+"/bin/restic", append(args, "--no-cache")...)
		cmd.Env = []string{"RESTIC_REPOSITORY=" + repository, "RESTIC_PASSWORD=secret", "RESTIC_FEATURES=device-id-for-hardlinks"}
		cmd.Stderr = &said
		_ = cmd.Run() // the exit code says it all
		return said.Explain(args[0], cmd.ProcessState.ExitCode())
	}
}

// A node that falls back to an earlier release runs the former restic again.
func TestBothDefaultsOfResticShareARepository(t *testing.T) {
	for _, images := range [][]string{{project.FormerRestic, project.DefaultRestic}, {project.DefaultRestic, project.FormerRestic}} {
		repository, data := t.TempDir(), t.TempDir()
		first, second := programOf(t, images[0], repository), programOf(t, images[1], repository)
		require.ErrorIs(t, first("snapshots"), restic.ErrNoRepository)
		require.NoError(t, first("init"))
		for text, turn := range map[string]struct{ writer, reader func(...string) error }{"one": {first, second}, "two": {second, first}} {
			require.NoError(t, os.WriteFile(data+"/rows", []byte(text), 0o600))
			require.NoError(t, turn.writer("backup", "--json", data))
			require.NoError(t, turn.writer("forget", "--keep-last", "1", "--prune"))
			target := t.TempDir()
			require.NoError(t, turn.reader("restore", "latest", "--sparse", "--target", target))
			restored, err := os.ReadFile(target + data + "/rows")
			require.NoError(t, err)
			require.Equal(t, text, string(restored))
			require.NoError(t, turn.reader("check", "--read-data"))
		}

		packs, _ := filepath.Glob(repository + "/data/*/*") // the pattern is valid
		require.NoError(t, os.Remove(packs[0]))
		require.ErrorIs(t, first("check"), restic.ErrInconsistent)
		require.NoError(t, second("repair", "index"))
	}
}
