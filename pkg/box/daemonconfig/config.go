// Package daemonconfig reads boxd's settings, from flags and from dockerd's daemon.json. One
// table describes both, and every key that dockerd has is applied, refused or warned about.
// The applet boxd declares the flags and starts what the settings describe.
package daemonconfig

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// DefaultFile is read if it exists and no other file is named.
const DefaultFile = "/etc/docker/daemon.json"

// A Config is the result of all settings.
type Config struct {
	Engine   engineConfig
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
		Engine:   engineConfig{Root: "/var/lib/boxd", Run: "/run/boxd", Cgroup: "/corebox"},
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

func (c *Config) warn(format string, args ...any) {
	c.Engine.Warnings = append(c.Engine.Warnings, fmt.Sprintf(format, args...))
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
