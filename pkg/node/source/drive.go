package source

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/node/internal/iso"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// SeedDir is the directory on the ESP where the installer leaves a NoCloud seed.
const SeedDir = "corebox-seed"

// A layout names the files of a kind of config drive.
type layout struct{ label, dir, userData, metadata string }

func layouts() []layout {
	return []layout{{"cidata", ".", "user-data", "meta-data"}, {"config-2", "openstack/latest", "user_data", "meta_data.json"}}
}

// Drives reads a filesystem labelled cidata or config-2, or else the installer's seed. A
// drive comes first so that it can correct an installed config. udev must have settled.
func Drives() (Data, error) {
	devices, err := block.Host().Devices()
	if err != nil {
		return Data{}, err
	}
	for _, d := range devices {
		content, err := d.Content()
		for _, l := range layouts() {
			if err == nil && strings.EqualFold(content.Label, l.label) {
				return l.mountAndRead(d.Path, content.Type)
			}
		}
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	device := origin.Device()
	if _, missing := os.Stat(device); err != nil || missing != nil {
		return Data{}, nil // not started from an ESP
	}
	return layout{"installed", SeedDir, "user-data", "meta-data"}.mountAndRead(device, "vfat")
}

func (l layout) mountAndRead(device, format string) (Data, error) {
	const private, point = "/run/corebox/drive", "/run/corebox/drive/files" // a config holds secrets
	if err := errors.Join(os.MkdirAll(private, 0o700), os.MkdirAll(point, 0o700)); err != nil {
		return Data{}, err
	}
	if err := unix.Mount(device, point, format, unix.MS_RDONLY|unix.MS_NODEV|unix.MS_NOSUID|unix.MS_NOEXEC|unix.MS_NOSYMFOLLOW, ""); err != nil {
		return Data{}, fmt.Errorf("cannot mount %s to read its config: %w", device, err)
	}
	data, err := l.read(os.DirFS(point))
	return data, errors.Join(err, unix.Unmount(point, 0))
}

func (l layout) read(files fs.FS) (Data, error) {
	text, configErr := readOptional(files, path.Join(l.dir, l.userData))
	metadata, err := readOptional(files, path.Join(l.dir, l.metadata))
	switch err = errors.Join(configErr, err); {
	case err != nil:
		return Data{}, err
	case text == nil && metadata == nil && l.dir == SeedDir:
		return Data{}, nil
	case text == nil && metadata == nil:
		return Data{}, fmt.Errorf("the %s drive has no file %s", l.label, path.Join(l.dir, l.userData))
	}
	data := Data{Name: l.label + "/" + l.userData, Config: text}
	described, err := readOptional(files, path.Join(l.dir, "network-config"))
	if err != nil {
		return Data{}, err
	}
	data.setNetwork(l.label+"/network-config", described, network.FromCloudInit)
	if data.Vendor, err = readOptional(files, path.Join(l.dir, "vendor-data")); err != nil {
		return Data{}, err
	}
	if text, _ := readOptional(files, path.Join(l.dir, "network_data.json")); len(bytes.Trim(text, "{} \r\n")) > 0 {
		data.unread(l.label + "/network_data.json")
	}
	err = data.readMetadata(l.label+"/"+l.metadata, metadata)
	return data, err
}

// Metadata returns the meta-data file of a NoCloud seed with keys for the default user.
func Metadata(keys []string) []byte {
	text, _ := json.Marshal(struct { // strings always marshal
		ID   string   `json:"instance-id"`
		Keys []string `json:"public-keys,omitempty"`
	}{"corebox", keys})
	return append(text, '\n')
}

// ISO returns a NoCloud config drive.
func ISO(config []byte) []byte {
	return iso.Make("cidata", iso.File{Name: "meta-data", Data: Metadata(nil)}, iso.File{Name: "user-data", Data: config})
}
