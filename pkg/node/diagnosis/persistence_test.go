package diagnosis

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

func TestOffDisk(t *testing.T) {
	const node = `1 1 254:0 / / ro - erofs /dev/mapper/root ro
2 1 8:6 / /var rw - ext4 /dev/sda6 rw
3 2 8:16 / /var/srv/a/data rw - xfs /dev/sdb rw
`
	for more, want := range map[string]string{
		"4 2 0:9 / /var/opt/cache rw - tmpfs none rw":                                                   "^$",
		"4 2 8:32 / /var/opt rw - ext4 /dev/sdc rw":                                                     "^$",
		"4 2 0:9 /systemd/inaccessible/dir /var/home ro - tmpfs tmpfs rw":                               "^$",
		"4 2 8:6 /srv /var/srv rw - ext4 /dev/sda6 rw\n5 4 8:16 / /var/srv/a/data rw - xfs /dev/sdb rw": "^$",
		"4 2 0:9 /overlay/opt /var/opt rw - tmpfs sysext rw":                                            "^/var/opt is not on its disk",
		"4 2 0:9 / /var/opt ro - overlay sysext ro":                                                     "^/var/opt is not on its disk",
		"4 2 8:32 / /var/srv/a rw - ext4 /dev/sdc rw":                                                   "^/dev/sdb at /var/srv/a/data is hidden",
		"4 3 0:9 / /var/srv/a/data rw - tmpfs none rw":                                                  "^/dev/sdb at /var/srv/a/data is hidden",
	} {
		mounts, err := mountinfo.Parse(strings.NewReader(node + more))
		require.NoError(t, err)
		require.Regexp(t, want, strings.Join(OffDisk(mounts), "\n"), more)
	}
}

func TestUnmounted(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(root+"/var/mounted", 0o755))
	require.NoError(t, os.Mkdir(root+"/var/bare", 0o755))
	require.NoError(t, os.Symlink("var", root+"/opt"))
	require.NoError(t, os.Symlink("var/mounted", root+"/link"))
	mounts := []mountinfo.Mount{{Path: "/"}, {Path: root + "/var/mounted"}}
	for line, want := range map[string]int{
		"/dev/sdb ROOT/opt/bare xfs nofail":     1,
		"/dev/sdb ROOT/opt/bare xfs ro,noauto":  0,
		"/dev/sdb ROOT/opt/mounted/ xfs nofail": 0,
		"/dev/sdb ROOT/link xfs defaults":       0,
		"/dev/sdb none swap sw":                 0,
	} {
		fstab := strings.ReplaceAll(line, "ROOT", strings.ReplaceAll(root, " ", `\040`))
		require.Len(t, Unmounted(fstab, mounts), want, line)
	}
}
