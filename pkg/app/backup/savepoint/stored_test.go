package savepoint

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// storedDir is the directory that the files in testdata name. A test puts one of the same length in its place.
var storedDir = "/" + strings.Repeat("x", 159)

// openReleased has the data and the snapshot of the stored savepoint, and returns what that data was at its seal.
func openReleased(t *testing.T, names ...string) (w *world, data string, earlier map[string]sight) {
	need.Root(t) // who owns the files
	w = newWorld(t)
	w.dir += storedDir[:len(storedDir)-len(w.dir)]
	require.NoError(t, os.Mkdir(w.dir, 0o755))
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join("testdata/0.9.0", name))
		require.NoError(t, err)
		w.write(w.savepoint().path(name), 0, bytes.ReplaceAll(content, []byte(storedDir), []byte(w.dir)))
	}
	data = w.place()
	w.write(data+"/db", 0, noise(1, 2*blockSize+10))
	w.write(data+"/pictures/a", 0, []byte("picture"))
	w.write(data+"/sparse", 3*blockSize, []byte("end"))
	require.NoError(t, os.Symlink("db", data+"/link"))
	w.run("cp", "-a", data, w.dir+"/snapshot")
	w.write(data+"/db", 2*blockSize, []byte("at the stop"))
	w.run("chmod", "-R", "u=rwX,go=rX", data)
	w.run("find", data, "-exec", "touch", "-h", "-d", time.Unix(1700000000, 0).Format(time.RFC3339), "{}", "+")
	return w, data, stateOf(t, data)
}

func TestAReleasedSavepointRollsBack(t *testing.T) {
	w, data, earlier := openReleased(t, manifestFile, blocksFile)
	w.write(data+"/db", 0, noise(2, 3*blockSize))
	w.write(data+"/sparse", blockSize, []byte("migrated"))
	w.run("rm", "-r", data+"/pictures", data+"/link")
	require.Len(t, w.rollBack(), 1)
	require.Equal(t, earlier, stateOf(t, data))
}

func TestAReleasedRollbackThatWasInterruptedGoesOn(t *testing.T) {
	w, data, earlier := openReleased(t, manifestFile, blocksFile, journalFile)
	var j journal
	require.NoError(t, load(w.savepoint().path(journalFile), &j))
	require.Equal(t, leaving, j.Phase)
	require.NoError(t, os.Mkdir(j.Places[0].Staging, 0o700))
	require.NoError(t, os.Rename(data+"/db", filepath.Join(j.Places[0].Staging, fileNameOf("db"))))
	w.write(j.Places[0].Leftover+"/db", 0, []byte("migrated"))
	w.write(data+"/new", 0, []byte("migrated"))
	w.isDown = true
	require.Equal(t, []string{j.Places[0].Leftover}, w.rollBack())
	require.Equal(t, earlier, stateOf(t, data))
}
