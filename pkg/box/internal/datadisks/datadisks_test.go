package datadisks

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/moby/sys/mountinfo"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// node has the root and STATE, and further mounts as in File.
func node(mounts ...string) host {
	h := host{state: "/var/lib/corebox", isEmpty: func(string) bool { return true }, lacksZFS: func() bool { return false }}
	for i, line := range append([]string{"erofs /", "ext4 /var"}, mounts...) {
		kind, point, _ := strings.Cut(line, " ")
		h.mounts = append(h.mounts, &mountinfo.Info{ID: i + 1, Minor: i, FSType: kind, Mountpoint: point})
	}
	return h
}

func TestWhichSourcesNeedTheirDisk(t *testing.T) {
	const pool, dataset = "zfs /var/mnt/tank", "zfs /var/mnt/tank/db"
	before := node(pool, dataset, "xfs /var/mnt/san", "tmpfs /run", "ext4 /var/lib/kubelet/pods/a")
	for name, c := range map[string]struct {
		source string
		now    host
		want   string
	}{
		"a pool":                       {"/var/mnt/tank", node(), "/var/mnt/tank"},
		"a directory of a pool":        {"/var/mnt/tank/files", node(), "/var/mnt/tank"},
		"a directory above a pool":     {"/var/mnt", node(), "/var/mnt/tank"},
		"a dataset that is locked":     {"/var/mnt/tank/db", node(pool), "/var/mnt/tank/db"},
		"a logical volume":             {"/var/mnt/san/db", node(pool), "/var/mnt/san"},
		"a pool that is back":          {"/var/mnt/tank/db", before, ""},
		"a pool without a dataset":     {"/var/mnt/tank", node(pool), ""},
		"above a pool without one":     {"/var/mnt", node(pool), ""},
		"a disk that mounts on access": {"/var/mnt/san/db", node("autofs /var/mnt/san"), ""},
		"a similar name":               {"/var/mnt/tanks", node(), ""},
		"the whole host":               {"/", node(), ""},
		"memory":                       {"/run/a", node(), ""},
		"a pod's volume":               {"/var/lib/kubelet/pods/a", node(), ""},
	} {
		d, _ := c.now.missing(before.disksOf(c.source), c.source)
		require.Equal(t, c.want, d.point, name)
	}
	require.Empty(t, before.disksOf("/var/srv/data"))
}

func TestFilesStandInForADiskUnlessTheExtensionIsMissing(t *testing.T) {
	const link, release = "run/extensions/corebox-zfs.raw", "usr/lib/extension-release.d/extension-release.corebox-zfs"
	const config = extension.ConfigDir + "/a.conf"
	for name, c := range map[string]struct {
		root      fstest.MapFS
		isRefused bool
	}{
		"damaged": {fstest.MapFS{config: {Data: []byte("zfs")}}, true},
		"merged":  {fstest.MapFS{config: {Data: []byte("zfs")}, link: {}, release: {}}, false},
		"removed": {fstest.MapFS{}, false},
	} {
		h := node()
		h.isEmpty, h.lacksZFS = func(string) bool { return false }, func() bool { return lacksZFS(c.root) }
		_, isMissing := h.missing([]disk{{kind: zfs, point: "/var/mnt/tank"}}, "/var/mnt/tank/db")
		require.Equal(t, c.isRefused, isMissing, name)
	}
}

func TestDirectoriesAreNoData(t *testing.T) {
	dir := t.TempDir()
	require.True(t, hasNoFiles(dir+"/a"))
	require.NoError(t, os.MkdirAll(dir+"/a/b", 0o700))
	require.True(t, hasNoFiles(dir))
	require.NoError(t, os.WriteFile(dir+"/a/b/c", nil, 0o600))
	require.False(t, hasNoFiles(dir))
}
