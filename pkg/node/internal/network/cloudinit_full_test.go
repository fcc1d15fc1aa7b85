//go:build full

package network

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestSameAsCloudInit(t *testing.T) {
	need.Root(t)
	unpack := exec.Command("../../../../scripts/unpack-unstable", "cloud-init", "cloud-init")
	unpack.Stderr = t.Output()
	root, err := unpack.Output()
	require.NoError(t, err)
	script, err := os.ReadFile("testdata/cloud-init.py")
	require.NoError(t, err)
	forms := cloudInitForms(t)
	judge := exec.Command("unshare", "--net", "chroot", strings.TrimSpace(string(root)), "python3", "-c", string(script))
	for _, form := range forms {
		judge.Args = append(judge.Args, string(form.Data))
	}
	judge.Stderr = t.Output()
	output, err := judge.Output()
	require.NoError(t, err, "cloud-init refuses a form")
	var theirs [][]string
	require.NoError(t, json.Unmarshal(output, &theirs))
	require.Len(t, theirs, len(forms))
	for i, form := range forms {
		require.Equal(t, theirs[i], facts(t, form), form.Name)
	}
}
