//go:build unix

package hostfile

import (
	"cmp"
	"os"
	"syscall"
)

// Stat is what the Sys method of an fs.FileInfo points to, if the file has a Uid and a Gid.
type Stat = syscall.Stat_t

// Scratch returns a new file for much data, which disappears when the process exits.
func Scratch(prefix string) (*os.File, error) {
	file, err := os.CreateTemp(cmp.Or(os.Getenv("TMPDIR"), "/var/tmp"), prefix) // on a node, /tmp is in memory
	if err != nil {
		return nil, err
	}
	return file, os.Remove(file.Name())
}
