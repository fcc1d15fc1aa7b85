//go:build full

package helper_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANodeOfTheLastReleaseRefusesAProject(t *testing.T) {
	t.Parallel()
	build := exec.Command("../../../scripts/released", "binary", "0.3.0")
	build.Stderr = t.Output()
	output, err := build.Output()
	require.NoError(t, err)
	programs := t.TempDir()
	for _, name := range []string{"kvd", "nodectl", "noded"} {
		require.NoError(t, os.Symlink(filepath.Join(strings.TrimSpace(string(output)), "corebox"), filepath.Join(programs, name)))
	}
	l := newLab(t, "role=shop")
	n, old := l.first, l.add()
	old.Programs = programs
	old.MustRun("nodectl", "join", n.MustRun("nodectl", "ticket", "--watcher"))
	n.await("n2 10.77.0.2 healthy", "nodectl nodes")

	n.WriteFile("/compose.yaml", "services: {web: {image: '127.0.0.1:5000/app:1', command: sleep 9999}}")
	n.refuses("nodectl group set shop -f compose.yaml", "update n2 first")
	n.says("nodectl group set shop -f compose.yaml --selector role=shop --settle 0s; nodectl label n2 role=shop")
	n.await("n2 none failed", "nodectl group status shop")
	n.runs("shop-web-1")
	old.runs("")
}
