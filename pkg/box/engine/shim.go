package engine

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/box/shim"
)

// applet calls this program by another name.
func (e *Engine) applet(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(e.config.Program, args...)
	cmd.Args[0] = name
	return cmd
}

// startShim starts a shim in a new folder.
func (e *Engine) startShim(dir string) (*shim.Starting, error) {
	// The container's files will be in there, with their setuid programs: not for the machine's users.
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o711), os.MkdirAll(dir, 0o710)); err != nil {
		return nil, err
	}
	return shim.Start(e.applet("boxshim", dir), dir)
}
