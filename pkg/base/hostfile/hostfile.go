// Package hostfile hides how the files of Windows differ from those of a node, for the code that the
// client shares with nodes. On other systems it changes nothing.
package hostfile

import (
	"io"
	"io/fs"
	"runtime"
	"strings"
)

// Mode returns the mode that a file of this host is meant to have on a node. info describes the
// file that has this name in files.
func Mode(files fs.FS, name string, info fs.FileInfo) fs.FileMode {
	if runtime.GOOS != "windows" {
		return info.Mode()
	}
	return guessMode(files, name, info.Mode().Type())
}

// guessMode is for Windows, where no file looks executable, and all look writable by everybody.
func guessMode(files fs.FS, name string, kind fs.FileMode) fs.FileMode {
	isProgram := kind.IsRegular() && hasProgramHeader(files, name)
	if isProgram || kind.IsDir() {
		return kind | 0o755
	}
	return kind | 0o644
}

func hasProgramHeader(files fs.FS, name string) bool {
	file, err := files.Open(name)
	if err != nil {
		return false // whoever reads the file reports it
	}
	defer func() { _ = file.Close() }() // it was only read
	header, _ := io.ReadAll(io.LimitReader(file, 4))
	return strings.HasPrefix(string(header), "#!") || string(header) == "\x7fELF"
}
