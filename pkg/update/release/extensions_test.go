package release

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

const zfsImage = "extensions/corebox-zfs.sysext.raw"

// extendedSlot has one extension, whose image holds "zfs" and the version. The catalog is in the
// format of an earlier release, with a field of some later release.
func extendedSlot(t *testing.T, version string) string {
	need.Programs(t, "mkfs.erofs")
	image, tree := []byte("zfs"+version), t.TempDir()
	catalog := fmt.Appendf(nil, `{"extensions": [{"name": "zfs", "size": %d, "sha256": "%x", "later": 1}]}`, len(image), sha256.Sum256(image))
	require.NoError(t, os.MkdirAll(tree+"/usr/share/corebox", 0o755))
	require.NoError(t, os.WriteFile(tree+"/usr/share/corebox/extensions.json", catalog, 0o644))
	file := filepath.Join(t.TempDir(), "root.erofs")
	output, err := exec.Command("mkfs.erofs", "-x-1", "-Enoinline_data", file, tree).CombinedOutput()
	require.NoError(t, err, "%s", output)
	root, err := os.ReadFile(file)
	require.NoError(t, err)
	dir := payloadtest.Slot(t, version, root)
	require.NoError(t, os.Mkdir(dir+"/extensions", 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, zfsImage), image, 0o644))
	return dir
}

func TestRepairDoesNotHideALostExtension(t *testing.T) {
	r, dir, stable := guarded(t), extendedSlot(t, "1"), AddOptions{Schedule: on("stable")}
	added, err := r.Add(t.Context(), dir, stable)
	require.NoError(t, err)
	image := filepath.Join(r.Dir, added.Files[0].Path())
	require.NoError(t, os.Remove(image))
	require.ErrorContains(t, r.Repair(), "cannot repair corebox-zfs.sysext.raw of 1: add the same image again")
	require.ErrorContains(t, second(Verify(t.Context(), r.Dir, VerifyOptions{})), "corebox-zfs")
	require.Error(t, second(r.Bundle("1", filepath.Join(t.TempDir(), "bundle"))))

	require.NoError(t, second(r.Add(t.Context(), dir, stable)))
	require.NoError(t, r.Repair())
	require.Len(t, verified(t, r).Releases[0].Files, 1)

	require.NoError(t, os.Remove(image))
	require.NoError(t, r.Withdraw("1", "lost"))
	require.NoError(t, r.Repair())
	verified(t, r)
}

func TestExtensionsGoWithTheirRelease(t *testing.T) {
	r := guarded(t)
	stable := AddOptions{Schedule: on("stable")}
	first, err := r.Add(t.Context(), extendedSlot(t, "1"), stable)
	require.NoError(t, err)
	require.Len(t, verified(t, r).Releases[0].Files, 1, "the image, and no checksums")

	copied := t.TempDir()
	require.NoError(t, second(Download(t.Context(), r.Dir, copied, DownloadOptions{})))
	require.NoError(t, second(r.Add(t.Context(), copied, stable)), "this repository has the image")
	require.ErrorContains(t, second(guarded(t).Add(t.Context(), copied, stable)), "names an extension")
	require.NoError(t, DownloadExtensions(t.Context(), r.Dir, copied, nil))
	require.NoError(t, second(guarded(t).Add(t.Context(), copied, stable)))

	file := filepath.Join(t.TempDir(), "bundle")
	require.NoError(t, second(r.Bundle("1", file)))
	root, err := FirstRoot(r.Dir)
	require.NoError(t, err)
	bundle, err := tufclient.OpenBundle(file, tufclient.Config{Root: root})
	require.NoError(t, err)
	image, err := bundle.OpenFile(t.Context(), first.Files[0])
	require.NoError(t, err)
	data, err := io.ReadAll(image)
	require.NoError(t, err)
	require.Equal(t, "zfs1", string(data))
	require.NoError(t, bundle.Close())
	require.NoError(t, second(Verify(t.Context(), file, VerifyOptions{Root: root})))
	archive, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, bytes.ReplaceAll(archive, []byte("zfs1\x00"), []byte("zfs9\x00")), 0o644))
	require.ErrorContains(t, second(Verify(t.Context(), file, VerifyOptions{Root: root})), "corebox-zfs")

	require.ErrorContains(t, second(r.Add(t.Context(), slot(t, "2"), stable)), "--allow-dropping extension")
	damaged := extendedSlot(t, "2")
	require.NoError(t, os.WriteFile(filepath.Join(damaged, zfsImage), []byte("zfs9"), 0o644))
	require.ErrorContains(t, second(r.Add(t.Context(), damaged, stable)), "hash")
	require.NoError(t, second(r.Add(t.Context(), extendedSlot(t, "2"), stable)))
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	require.NoError(t, os.Remove(filepath.Join(copied, zfsImage)))
	require.NoError(t, DownloadExtensions(t.Context(), r.Dir, copied, nil), "as a new node from the pruned image does")
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1, Extensions: true})))
	require.NoFileExists(t, filepath.Join(r.Dir, first.Files[0].Path()))
	require.Len(t, verified(t, r).Releases, 1)
}
