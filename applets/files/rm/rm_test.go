package rm

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Not a script: should rm ever stop refusing, no machine shall pay for the test.
func TestRefuse(t *testing.T) {
	t.Chdir(t.TempDir())
	os.Mkdir("dir", 0o755)
	os.Symlink("dir", "link")
	os.Symlink("/", "root")
	for _, path := range []string{"/", "//", "/./", "/tmp/..", "/usr/../", ".", "..", "./", "dir/.", "dir/..", "dir/./", "link/", "root/"} {
		if refuse(path, false) == nil {
			t.Errorf("%s may be removed", path)
		}
	}
	for _, path := range []string{"dir", "dir/", "link", "root", "none", "", "a..", ".hidden"} {
		if err := refuse(path, false); err != nil {
			t.Error(err)
		}
	}
	if err := refuse("/", true); err != nil {
		t.Errorf("with --no-preserve-root: %v", err)
	}
}

// TestWhatIsRefused only asks for the decision. It removes nothing.
func TestWhatIsRefused(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(dir, dir+"/link"))
	for path, want := range map[string]string{
		"/": "root directory", "//": "root directory", ".": "'.' or '..'", dir + "/../": "'.' or '..'", dir + "/link/": "omit the slash",
		dir: "", dir + "/": "", dir + "/link": "", dir + "/absent/": "",
	} {
		if err := refuse(path, false); want == "" {
			require.NoError(t, err, path)
		} else {
			require.ErrorContains(t, err, want, path)
		}
	}
	require.NoError(t, refuse("/", true))
}
