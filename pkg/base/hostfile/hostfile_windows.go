package hostfile

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// Stat is what the Sys method of an fs.FileInfo points to, if the file has a Uid and a Gid. Here only
// the files of a config have them.
type Stat struct{ Uid, Gid uint32 }

// Scratch returns a new file for much data, which disappears when the process exits.
func Scratch(prefix string) (*os.File, error) {
	name := filepath.Join(os.TempDir(), prefix+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}
