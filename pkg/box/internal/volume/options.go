package volume

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// checkOptions refuses driver options that would have no effect.
func (s *Store) checkOptions(options map[string]string) error {
	for name := range options {
		if !slices.Contains([]string{"type", "device", "o", "size"}, name) {
			return fmt.Errorf("invalid option: %q", name)
		}
	}
	o := mount.ParseOptions(options["o"])
	mounted, bind := options["device"] != "" || options["type"] != "", o.Flags&unix.MS_BIND != 0
	switch {
	case options["o"] != "" && !mounted, bind && options["device"] == "":
		return errors.New(`missing required option: "device"`)
	case mounted && !bind && options["type"] == "":
		return errors.New(`missing required option: "type"`)
	case bind && o.Data != "":
		return fmt.Errorf("a bind mount has no option %q", o.Data)
	case o.Flags&(unix.MS_MOVE|unix.MS_REMOUNT) != 0:
		return errors.New(`the mount options "move" and "remount" are not supported`)
	}
	for name := range o.Local {
		return fmt.Errorf("the mount option %q is not supported", name)
	}
	text, limited := options["size"]
	if !limited {
		return nil
	}
	if size, err := units.RAMInBytes(text); err != nil || size <= 0 {
		return fmt.Errorf("invalid size %q", text)
	}
	if mounted {
		return errors.New(`the option "size" cannot limit a mounted device; a tmpfs takes o=size=`)
	}
	if err := quota.Check(s.dir); err != nil {
		return fmt.Errorf("quota size requested but no quota support: %w", err)
	}
	return nil
}

// Differs reports whether a volume exists and options, if there are any, are not its own.
func (s *Store) Differs(name string, options map[string]string) bool {
	v, err := s.Find(name)
	return err == nil && len(options) > 0 && !maps.Equal(v.Options, options)
}

// project returns a volume's project ID for quotas; 0 stands for none.
func project(name string) uint32 { return max(1, crc32.ChecksumIEEE([]byte(name))) }

// limit applies the option size to a volume's directory.
func limit(name string, options map[string]string, dir string) error {
	if options["size"] == "" {
		return nil
	}
	size, err := units.RAMInBytes(options["size"])
	if err != nil {
		return err
	}
	return quota.Limit(project(name), size, dir)
}

// Available fails if a volume with these options needs a local path or quotas that are missing.
func (s *Store) Available(options map[string]string) error {
	if options["size"] != "" {
		return quota.Check(s.dir)
	}
	if device := options["device"]; strings.HasPrefix(device, "/") && !strings.HasPrefix(device, "//") { // that is a CIFS share
		_, err := os.Stat(hostpath.Resolve(device))
		return err
	}
	return nil
}

func mountDevice(options map[string]string, target string) error {
	o := mount.ParseOptions(options["o"])
	if o.Flags&unix.MS_BIND != 0 { // which needs a second call for ro and the like
		source := hostpath.Resolve(options["device"])
		if _, err := os.Stat(source); err != nil && source != options["device"] { // it is not created: its disk may be missing
			return fmt.Errorf("on this node, %s is at %s; create that, or mount its disk there: %w", options["device"], source, err)
		}
		return mount.Mount(mount.Request{Source: source, Target: target, Options: o})
	}
	data, err := resolveServer(o.Data)
	if err == nil {
		err = unix.Mount(options["device"], target, options["type"], o.Flags, data)
	}
	for _, propagation := range o.Propagation {
		if err == nil {
			err = unix.Mount("", target, "", propagation, "")
		}
	}
	return err
}

// resolveServer replaces a host name in addr=, since NFS and CIFS in the kernel take none.
func resolveServer(data string) (string, error) {
	options := strings.Split(data, ",")
	for i, option := range options {
		if host, ok := strings.CutPrefix(option, "addr="); ok {
			address, err := net.ResolveIPAddr("ip", strings.Trim(host, "[]"))
			if err != nil {
				return "", err
			}
			options[i] = "addr=" + address.String()
		}
	}
	return strings.Join(options, ","), nil
}
