//go:build !client

package daemonconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

type (
	engineConfig = engine.Config
	userRange    = engine.UserRange
	addressPool  = network.Pool
	firewallMark = network.Mark
)

func logDrivers() []string { return spec.LogDrivers() }

// Load reads a configuration file after the flags were set, and checks the result. With an
// empty path it reads DefaultFile, which may be missing. Warnings go to c.Engine.Warnings.
func (c *Config) Load(path string) error {
	optional := path == ""
	if optional {
		path = DefaultFile
	}
	data, err := readFile(path)
	if err != nil && (!optional || !errors.Is(err, fs.ErrNotExist)) {
		return fmt.Errorf("cannot read the configuration: %w", err)
	}
	if err := c.Parse(path, data); err != nil {
		return err
	}
	return c.check()
}

// check looks at settings that depend on each other.
func (c *Config) check() (err error) {
	for _, dir := range []*string{&c.Engine.Root, &c.Engine.Run} {
		if *dir, err = filepath.Abs(*dir); err != nil {
			return err
		}
	}
	if isDockerds(c.Engine.Root) { // it has directories of the same names there, with other contents
		return fmt.Errorf("cannot use the data-root %s: it belongs to dockerd; choose another with --data-root", c.Engine.Root)
	}
	if err := c.CheckValues(); err != nil {
		return err
	}
	in := spec.Input{Config: &container.Config{}, Host: &container.HostConfig{}, Seccomp: c.Engine.Seccomp}
	if _, err := spec.Make(in); err != nil {
		return fmt.Errorf("invalid seccomp-profile: %w", err)
	}
	if err := c.checkListeners(); err != nil {
		return err
	}
	slices.Sort(c.Engine.Warnings)
	return nil
}

// isDockerds goes by each engine's own records. Directories count only without those, because a bind mount can create any.
func isDockerds(root string) bool {
	for _, record := range []string{"engine-id", "image/overlay2/repositories.json"} {
		if info, err := os.Lstat(filepath.Join(root, record)); err == nil && info.Mode().IsRegular() {
			return true
		}
	}
	return !exists(root, "box.db") && exists(root, "image") && exists(root, "overlay2")
}

// CheckValues checks how the settings combine, as far as that needs no file of the host.
func (c *Config) CheckValues() error {
	if _, err := c.Level(); err != nil {
		return err
	}
	if err := c.Engine.Network.Check(); err != nil {
		return fmt.Errorf("invalid network settings: %w", err)
	}
	logs := &container.HostConfig{LogConfig: c.Engine.Defaults.LogConfig}
	if err := spec.Check(&container.Config{}, logs); err != nil {
		return fmt.Errorf("invalid log-driver or log-opts: %w", err)
	}
	for _, warning := range spec.IgnoredLogOptions(logs.LogConfig) {
		c.warn("log-opts: %s", warning)
	}
	return nil
}
