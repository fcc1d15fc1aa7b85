// Package mkdir is the applet mkdir.
package mkdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
)

type maker struct {
	call    *cli.Call
	parents bool
	verbose bool
	mode    filemode.Change // nil: what the umask leaves
}

// Main makes directories.
func Main(c *cli.Call) error {
	m := maker{call: c}
	var mode string
	o := c.Options("DIRECTORY...", "mkdir -p src/cmd src/lib\nmkdir -m 700 private")
	o.Flag(&m.parents, 'p', "parents", "create parent directories as needed; no error if one exists")
	o.Value(&mode, 'm', "mode", "MODE", "set the mode, as chmod does")
	o.Flag(&m.verbose, 'v', "verbose", "print each directory created")
	dirs, err := o.ParseSome("directory")
	if err != nil {
		return err
	}
	if mode != "" {
		if m.mode, err = filemode.Parse(mode); err != nil {
			return cli.Usagef("invalid value for -m: %w", err)
		}
	}
	for _, dir := range dirs {
		if err := m.make(dir); err != nil {
			c.Warn(err)
		}
	}
	return nil
}

func (m maker) make(dir string) error {
	if m.parents {
		for i := 1; i < len(dir); i++ {
			rest := strings.TrimLeft(dir[i:], "/")
			if dir[i] != '/' || dir[i-1] == '/' || rest == "" {
				continue
			}
			// The parents must let their maker in, whatever the umask says.
			made, err := m.one(dir[:i], 0o777)
			if err != nil {
				return err
			}
			if umask := filemode.Umask(); made && umask&0o300 != 0 {
				if err := os.Chmod(dir[:i], fs.FileMode(0o777&^umask|0o300)); err != nil {
					return cli.Cannot("set the mode of", dir[:i], err)
				}
			}
		}
	}
	mode := uint32(0o777)
	if m.mode != nil {
		mode = 0o700 // until it has the mode asked for, nobody else may look in
	}
	made, err := m.one(dir, mode)
	if err != nil || !made || m.mode == nil {
		return err
	}
	if err := syscall.Chmod(dir, m.mode.Apply(syscall.S_IFDIR|0o777, filemode.Umask())); err != nil {
		return cli.Cannot("set the mode of", dir, err)
	}
	return nil
}

func (m maker) one(dir string, mode uint32) (made bool, err error) {
	err = syscall.Mkdir(dir, mode)
	if errors.Is(err, syscall.EEXIST) && m.parents && cli.IsDirectory(dir) {
		return false, nil
	}
	if err != nil {
		return false, cli.Cannot("create directory", dir, err)
	}
	if m.verbose {
		fmt.Fprintf(m.call.Out, "%s: created directory %s\n", m.call.Name, dir)
	}
	return true, nil
}
