package blobserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnUnreadableProjectKeepsItsImagesAndHoldsUpNoOther(t *testing.T) {
	f, blob := newFleet(t), strings.Repeat("a", 64)
	d := &Server{Root: local.Root(t.TempDir()), Store: f.store}
	f.put(string(keys.Document("shop", "v1")), string(project.Manifest{Compose: project.Format, Services: []project.Entry{{Blobs: []string{blob}}}}.Encode()))
	f.put(string(keys.Document("later", "v1")), `{"compose":99}`)
	require.NoError(f, os.MkdirAll(filepath.Dir(d.blobs().File("later", blob)), 0o700))
	require.NoError(f, os.WriteFile(d.blobs().File("later", blob), nil, 0o600))
	group := rollout.Group{Revisions: []rollout.Revision{{Digest: "v1", Services: []project.Placement{{}}}}}
	used, err := d.usedBlobs(t.Context(), map[string]rollout.Group{"shop": group, "later": group})
	if !used[d.blobs().File("shop", blob)] || !used[d.blobs().File("later", blob)] {
		t.Errorf("got %v, %v", used, err)
	}
}
