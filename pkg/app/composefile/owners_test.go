package composefile

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The project belongs to 1000:1000, and its files to one user and one group.
func TestAnOwnerTravelsOrItsLossIsWarnedOf(t *testing.T) {
	need.Root(t)
	for _, c := range []struct {
		service   string
		uid, gid  int
		dir, file fs.FileMode
		travels   bool
		warning   string
	}{
		{"user: '1000', volumes: ['./dir:/dir:ro']", 1000, 1000, 0o700, 0o600, true, ""},
		{"user: '1000:1000', configs: [a]", 1000, 1000, 0o755, 0o640, true, ""},
		{"volumes: ['./dir:/dir']", 1000, 1000, 0o755, 0o644, true, ""},
		{"volumes: ['./dir:/dir:ro']", 1000, 1000, 0o750, 0o640, true, ""},
		{"volumes: ['./dir:/dir:ro']", 0, 0, 0o750, 0o640, true, ""},
		{"volumes: ['./dir/a:/a:ro']", 1000, 1000, 0o755, 0o660, true, ""},
		{"user: '33', group_add: ['1000'], configs: [a]", 1000, 1000, 0o755, 0o640, true, ""},
		{"user: '33', configs: [a]", 1000, 1000, 0o755, 0o640, true, "dir/a has mode 0640 and belongs to 1000:1000"},
		{"secrets: [a]", 1000, 1000, 0o755, 0o600, true, ""},
		{"user: '70', secrets: [a]", 1000, 1000, 0o755, 0o644, false, ""},
		{"volumes: ['./dir:/dir:ro']", 472, 0, 0o750, 0o440, true, ""},
		{"volumes: ['./dir/a:/a']", 0, 70, 0o755, 0o640, true, ""},
		{"volumes: ['./dir:/dir']", 0, 0, 0o755, 0o644, false, ""},
		{"user: '70', volumes: ['./dir:/dir:ro']", 1000, 1000, 0o775, 0o664, false, ""},
		{"user: '0:0', volumes: ['./dir:/dir:ro']", 1000, 1000, 0o700, 0o600, false, ""},
		{"user: '70', secrets: [a]", 1000, 1000, 0o700, 0o600, true, "the user 70 may be unable to read it"},
		{"volumes: ['./dir/a:/a']", 1000, 1000, 0o755, 0o400, false, "dir/a belongs to root and has mode 0600"},
		{"user: app, configs: [a]", 1000, 1000, 0o755, 0o600, false, "dir/a belongs to root and has mode 0600"},
		{"user: app, volumes: ['./dir:/dir:ro']", 1000, 1000, 0o700, 0o644, false, "dir belongs to root and has mode 0700"},
	} {
		t.Run(c.service, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "compose.yaml")
			text := "services: {web: {image: a, " + c.service + "}}\nconfigs: {a: {file: dir/a}}\nsecrets: {a: {file: dir/a}}"
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			require.NoError(t, os.Chown(filepath.Dir(file), 1000, 1000))
			dir := filepath.Join(filepath.Dir(file), "dir")
			require.NoError(t, os.Mkdir(dir, 0o700))
			require.NoError(t, os.WriteFile(dir+"/a", []byte("a"), 0o600))
			require.NoError(t, os.WriteFile(dir+"/b", []byte("b"), 0o600))
			for name, mode := range map[string]fs.FileMode{dir: c.dir, dir + "/a": c.file, dir + "/b": c.file} {
				require.NoError(t, os.Chmod(name, mode))
				require.NoError(t, os.Chown(name, c.uid, c.gid))
			}

			r := testReader(t, project.LoadRequest{Files: []string{file}})
			loaded, err := r.read(t.Context())
			require.NoError(t, err)
			owners := slices.Collect(maps.Values(loaded.Services[0].Owners))
			if c.travels {
				require.Len(t, owners, len(loaded.Services[0].Files))
				require.Contains(t, owners, project.Owner{UID: c.uid, GID: c.gid, Perm: c.file, Initial: c.uid == 1000 && strings.HasSuffix(c.service, "/dir']")})
			} else {
				require.Empty(t, owners)
			}
			for name, isReadable := range loaded.Services[0].ReadableByAll() {
				mode := c.file
				if name == "project/dir" {
					mode = c.dir
				}
				require.Equal(t, mode&0o004 != 0, isReadable, name)
			}
			if c.warning == "" {
				require.Empty(t, r.warnings)
				return
			}
			require.Len(t, r.warnings, 1)
			require.Contains(t, r.warnings[0], c.warning)
		})
	}
}
