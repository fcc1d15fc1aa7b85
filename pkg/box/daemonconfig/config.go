// Package daemonconfig reads boxd's settings, from flags and from dockerd's daemon.json. One
// table describes both, and every key that dockerd has is applied, refused or warned about.
// The applet boxd declares the flags and starts what the settings describe.
package daemonconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/image/registry"
)

// DefaultFile is read if it exists and no other file is named.
const DefaultFile = "/etc/docker/daemon.json"

// A Config is the result of all settings.
type Config struct {
	Engine   engine.Config
	Registry registry.Client

	Hosts      []string // unix://, tcp:// or fd://
	Group      string   // of unix sockets
	CRIAddress string
	CRIBridge  bool   // pods use the default bridge while no CNI is configured
	RootLink   string // a symbolic link to the data root; "" for none
	TLS        TLS

	LogLevel string
	Debug    bool
	LogJSON  bool
	PIDFile  string
	Proxies  map[string]string // by environment variable

	flagged []string // keys that were given as flags
}

// New returns the defaults.
func New() *Config {
	return &Config{
		Engine:   engine.Config{Root: "/var/lib/boxd", Run: "/run/boxd", Cgroup: "/corebox"},
		Registry: registry.Client{Certs: "/etc/docker/certs.d", Policy: "/etc/containers/policy.json"},
		LogLevel: "info", Proxies: map[string]string{},
	}
}

// A Flag is a command-line option. Arg is "[BOOL]" for a switch.
type Flag struct {
	Short           rune
	Name, Arg, Help string
	Set             func(value string) error
}

// Flags returns the options that change c. They take precedence over the file.
func (c *Config) Flags() (flags []Flag) {
	for _, s := range c.settings() {
		if s.flag == "" {
			continue
		}
		flags = append(flags, Flag{Short: s.short(), Name: s.flag, Arg: s.arg, Help: s.help, Set: func(value string) error {
			c.flagged = append(c.flagged, s.key)
			return s.set(value)
		}})
	}
	return flags
}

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

func (c *Config) warn(format string, args ...any) {
	c.Engine.Warnings = append(c.Engine.Warnings, fmt.Sprintf(format, args...))
}

// check looks at settings that depend on each other.
func (c *Config) check() (err error) {
	for _, dir := range []*string{&c.Engine.Root, &c.Engine.Run} {
		if *dir, err = filepath.Abs(*dir); err != nil {
			return err
		}
	}
	// dockerd has directories of the same names there, with other contents.
	if exists(c.Engine.Root, "engine-id") || exists(c.Engine.Root, "image") && exists(c.Engine.Root, "overlay2") {
		return fmt.Errorf("cannot use the data-root %s: it belongs to dockerd; choose another with --data-root", c.Engine.Root)
	}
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

// Level returns the daemon's log level.
func (c *Config) Level() (logrus.Level, error) {
	level, err := logrus.ParseLevel(c.LogLevel)
	if err != nil {
		return 0, fmt.Errorf("invalid log-level %q: use debug, info, warn, error or fatal", c.LogLevel)
	}
	if c.Debug {
		return logrus.DebugLevel, nil
	}
	return level, nil
}

func exists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
