package upgrade

import (
	"os"
	"os/exec"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func TestANodeGetsAPublisherOnlyIfAsked(t *testing.T) {
	need.Programs(t, "mkfs.erofs")
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir+"/tree", fstest.MapFS{"usr/lib/corebox/update-root.json": {}}))
	require.NoError(t, exec.Command("mkfs.erofs", "-x-1", dir+"/root", dir+"/tree").Run())
	root, err := os.ReadFile(dir + "/root")
	require.NoError(t, err)
	source, err := slotdir.Find(slotdir.Choice{Images: []string{payloadtest.Slot(t, "2", root)}}, "", nil)
	require.NoError(t, err)

	var output string
	o := Options{Source: source, DryRun: true, Say: func(line string) { output += line + "\n" }}
	old := reports(running("1"))
	require.ErrorContains(t, Run(t.Context(), []Node{old}, Options{Source: source}), "pass --follow-channel")
	require.Empty(t, old.orders)

	o.FollowChannel = true
	require.NoError(t, Run(t.Context(), []Node{old, reports(running("2"))}, o))
	require.Regexp(t, "^node: runs 1, and gets 2\nnode: then follows the channel.*\nnode: runs 2, and is up to date\n$", output)
	o.Source = sourceOf2(t)
	require.ErrorContains(t, Run(t.Context(), []Node{old}, o), "no channel to follow")
}
