package boxgenerator

import (
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

func writeLockDropIns(c *cli.Call, dir string) {
	dropIns, err := quadlet.LockDropIns(os.DirFS("/"))
	if err != nil {
		c.Warn(err)
	}
	for name, text := range dropIns {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil {
			err = os.WriteFile(path, []byte(text), 0o644)
		}
		if err != nil {
			c.Warn(cli.Cannot("write", path, err))
		}
	}
}
