package reader

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestALostOwnerOrModeIsWarnedOf(t *testing.T) {
	for _, c := range []struct {
		service   string
		dir, file fs.FileMode
		want      string
	}{
		{"user: '1000', volumes: ['./dir:/dir:ro']", 0o755, 0o600, "dir/a belongs to root and has mode 0600"},
		{"volumes: ['./dir/a:/a']", 0o755, 0o400, "dir/a belongs to root and has mode 0600"},
		{"user: '1000', configs: [a]", 0o755, 0o600, "dir/a belongs to root and has mode 0600"},
		{"user: '1000', volumes: ['./dir:/dir:ro']", 0o700, 0o644, "dir belongs to root and has mode 0700"},
		{"user: root, volumes: ['./dir:/dir:ro']", 0o755, 0o640, "dir/a has mode 0640, and on the nodes 0644"},
		{"user: '1000', volumes: ['./dir:/dir']", 0o755, 0o644, "./dir belongs to root, so user 1000 cannot write"},
		{"user: '1000', volumes: ['./dir:/dir']", 0o777, 0o644, ""},
		{"user: '1000', volumes: ['./dir:/dir:ro']", 0o775, 0o664, ""},
		{"user: '0:0', volumes: ['./dir:/dir']", 0o700, 0o600, ""},
		{"user: '1000', secrets: [a]", 0o700, 0o600, ""},
	} {
		t.Run(c.service, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "compose.yaml")
			text := "services: {web: {image: a, " + c.service + "}}\nconfigs: {a: {file: dir/a}}\nsecrets: {a: {file: dir/a}}"
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			dir := filepath.Join(filepath.Dir(file), "dir")
			require.NoError(t, os.Mkdir(dir, 0o700))
			require.NoError(t, os.WriteFile(dir+"/a", []byte("a"), 0o600))
			require.NoError(t, os.WriteFile(dir+"/b", []byte("b"), 0o600))
			for name, mode := range map[string]fs.FileMode{dir: c.dir, dir + "/a": c.file, dir + "/b": c.file} {
				require.NoError(t, os.Chmod(name, mode))
				if os.Getuid() == 0 {
					require.NoError(t, os.Chown(name, 1000, 1000))
				}
			}

			r := testReader(t, project.LoadRequest{Files: []string{file}})
			_, err := r.read(t.Context())
			require.NoError(t, err)
			if c.want == "" {
				require.Empty(t, r.warnings)
				return
			}
			require.Len(t, r.warnings, 1)
			require.Contains(t, r.warnings[0], c.want)
		})
	}
}
