package provision

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// inImage runs the script $2 in the root $1, with /etc as an overlay and shared mounts, as on a node.
// The node's /var/tmp has an image of an extension.
const inImage = `set -e
mkdir -p root top tree/usr/lib/extension-release.d tree/opt/packed
echo ID=_any >tree/usr/lib/extension-release.d/extension-release.packed
echo packed >tree/opt/packed/file
mount -t erofs -o ro "$1" root || { fsck.erofs --extract=root --preserve "$1"; mount --bind -o ro root root; }
for dir in top root/var root/run; do mount -t tmpfs -o mode=755 none $dir; done
mkdir top/upper top/work root/var/tmp
mount -t overlay -o lowerdir=root/etc,upperdir=top/upper,workdir=top/work none root/etc
for dir in dev proc sys; do mount --bind /$dir root/$dir; done
mkfs.erofs root/var/tmp/packed.raw tree
cp "$2" root/var/tmp/script
mount --make-rshared root
exec chroot root /usr/bin/env -i PATH=/usr/bin sh -ex /var/tmp/script
`

func TestExtensionsLeaveTheOwnersFilesAlone(t *testing.T) {
	h := newHost(t)
	script, err := filepath.Abs("testdata/extensions.sh")
	require.NoError(t, err)
	h.run("unshare", "--mount", "--net", "sh", "-c", inImage, "sh", filepath.Join(h.build, "slot/root.erofs"), script)
}
