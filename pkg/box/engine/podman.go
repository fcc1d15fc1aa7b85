package engine

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/image/lxc"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

const (
	localtime = "/etc/localtime"
	zoneinfo  = "/usr/share/zoneinfo"
)

// setTimezone applies spec.TimezoneAnnotation to a container whose files are mounted. If the image
// has the zone, /etc/localtime links to it, because Java and ICU read the name from the link.
// A mount would not do: it would follow the image's link, and cover the file of UTC.
func (e *Engine) setTimezone(r *Record) error {
	zone, isSet := r.Host.Annotations[spec.TimezoneAnnotation]
	if !isSet {
		return nil
	}
	rules, file, err := readZone(zone)
	if err != nil {
		return err
	}
	return Within(e.rootfs(r.ID), nil, func() error {
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || file == localtime {
			return replace(localtime, string(rules), &lxc.Template{}, r.firstUser())
		}
		if err := os.Remove(localtime); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return os.Symlink(".."+file, localtime)
	})
}

// readZone returns the node's rules for a time zone, and the file in which an image would have them.
func readZone(zone string) (rules []byte, file string, err error) {
	file = path.Join(zoneinfo, zone)
	if zone == "local" {
		file = localZoneFile()
	}
	rules, err = os.ReadFile(file)
	if err != nil || !bytes.HasPrefix(rules, []byte("TZif")) {
		return nil, "", wrong("unknown time zone %q: use local, or a name that 'timedatectl list-timezones' shows", zone)
	}
	return rules, file, nil
}

func localZoneFile() string {
	target, err := os.Readlink(localtime)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return path.Join(zoneinfo, "UTC")
	case err != nil:
		return localtime
	case path.IsAbs(target):
		return target
	}
	return path.Join(path.Dir(localtime), target)
}

// actOnFailure applies spec.HealthActionAnnotation to a container that is unhealthy.
func (e *Engine) actOnFailure(c *Container, r *Record) {
	var err error
	switch r.Host.Annotations[spec.HealthActionAnnotation] {
	case "kill":
		err = e.Kill(c, unix.SIGKILL)
	case "stop":
		err = e.Stop(c, Halt{})
	}
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Warn("cannot stop an unhealthy container")
	}
}
