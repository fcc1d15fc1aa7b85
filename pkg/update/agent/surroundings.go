package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func (a *agent) hostPath(name string) string { return filepath.Join(a.Root, name) }

func (a *agent) loadPlatform() error {
	text, err := os.ReadFile(a.hostPath("usr/lib/os-release"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot find this node's platform: %w", err)
	}
	a.bootSigned = Extensions{Root: a.Root}.isSigned()
	a.platform, err = manifest.PlatformOf(text)
	return err
}

// choosePlatform decides between the signed and the unsigned releases of a repository that has both.
func (a *agent) choosePlatform(whole manifest.Manifest) manifest.Platform {
	wanted := a.bootSigned
	if a.config.Signed != "" {
		wanted = a.config.Signed == "on"
	}
	if wanted && len(whole.For(a.platform.Signed()).Releases) > 0 {
		return a.platform.Signed()
	}
	return a.platform.Unsigned()
}

// A zone is the node's time zone. time.Local would keep the one that the daemon started with.
type zone struct {
	data     []byte
	location *time.Location
}

// follow reads a file such as /etc/localtime. One that is missing or invalid means UTC.
func (z *zone) follow(file string) {
	data, _ := os.ReadFile(file)
	if z.location != nil && bytes.Equal(data, z.data) {
		return
	}
	location, err := time.LoadLocationFromTZData("Local", data)
	if err != nil {
		location = time.UTC
	}
	*z = zone{data: data, location: location}
}

// now is the time on the node's wall clock, which reboot windows refer to.
func (a *agent) now() time.Time {
	if os.Getenv("TZ") != "" { // set in a drop-in of the unit
		return time.Now()
	}
	return time.Now().In(a.zone.location)
}

// The sentinel that kured and similar tools watch, and what the agent writes into it.
const (
	sentinelFile = "run/reboot-required"
	sentinelText = "*** System restart required by updated ***\n"
)

// requireReboot creates or removes the sentinel. It leaves one alone that somebody else made.
func (a *agent) requireReboot(required bool) error {
	file := a.hostPath(sentinelFile)
	text, err := os.ReadFile(file)
	absent, own := errors.Is(err, fs.ErrNotExist), string(text) == sentinelText
	switch {
	case required && absent:
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		return os.WriteFile(file, []byte(sentinelText), 0o644)
	case !required && own:
		return os.Remove(file)
	}
	return nil
}
