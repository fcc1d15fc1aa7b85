//go:build !client

package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// errNotInPath is what FindProgram says of a program that no folder of PATH has.
var errNotInPath = errors.New("executable file not found in $PATH")

// Replace ends the applet and runs a program in its place, with its arguments. It only
// returns when that cannot be done, with the exit code that says so.
func Replace(argv []string) error {
	path, err := FindProgram(argv[0])
	if err != nil {
		return err
	}
	return CannotRun(path, syscall.Exec(path, argv, os.Environ()))
}

// FindProgram looks for a program as a shell does. The error has the exit code for it.
func FindProgram(name string) (string, error) {
	if strings.Contains(name, "/") {
		if err := executable(name); err != nil {
			return "", CannotRun(name, err)
		}
		return name, nil
	}
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if path := cmp.Or(dir, ".") + "/" + name; executable(path) == nil {
			return path, nil
		}
	}
	return "", CannotRun(name, errNotInPath)
}

func executable(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return syscall.EISDIR
	}
	return unix.Faccessat(unix.AT_FDCWD, path, unix.X_OK, unix.AT_EACCESS)
}

// CannotRun gives 127 for a program that is not there and 126 for one that does not run.
func CannotRun(name string, err error) error {
	code := ExitCannotExecute
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errNotInPath) {
		code = ExitNotFound
	}
	return ExitWith(code, Cannot("run", name, err))
}
