//go:build !client

package source

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// installedLabel names that seed in messages.
const installedLabel = "installed"

func layouts() []layout {
	return []layout{noCloud("cidata", "."), {"config-2", "openstack/latest", "user_data", "meta_data.json", "vendor_data.json", "network_data.json"}}
}

// Drives reads a filesystem labelled cidata or config-2, or else the installer's seed. A
// drive comes first so that it can correct an installed config. udev must have settled.
func Drives() (Data, error) {
	if data, err := carriedSeed(); data.Name != "" || err != nil {
		return data, err
	}
	if data, err := labelledDrive(); data.Name != "" || err != nil {
		return data, err
	}
	if live.Active() {
		return embedded(os.DirFS(live.Dir))
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	device := origin.Device()
	if _, missing := os.Stat(device); err != nil || missing != nil {
		return Data{}, nil // not started from an ESP
	}
	return noCloud(installedLabel, SeedDir).mountAndRead(device, "vfat")
}

// labelledDrive returns no Name if there is no config drive.
func labelledDrive() (Data, error) {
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
	return Data{}, nil
}

// AzureDisc returns ovf-env.xml from the UDF disc that has one, or nil.
func AzureDisc() (text []byte, err error) {
	drives, _ := filepath.Glob("/dev/sr[0-9]*") // the pattern is valid
	for _, drive := range drives {
		mounted := false
		err := withMounted(drive, "udf", func(files fs.FS) (err error) {
			mounted = true
			text, err = readOptional(files, "ovf-env.xml")
			return err
		})
		hasFile := text != nil || err != nil
		if mounted && hasFile {
			return text, err
		}
	}
	return nil, nil
}

func withMounted(device, format string, read func(fs.FS) error) error {
	const point = "/run/corebox/drive/files" // its parent is private too: a config holds secrets
	if err := os.MkdirAll(path.Dir(point), 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(point, 0o700); err != nil {
		return err
	}
	if err := unix.Mount(device, point, format, unix.MS_RDONLY|unix.MS_NODEV|unix.MS_NOSUID|unix.MS_NOEXEC|unix.MS_NOSYMFOLLOW, ""); err != nil {
		return fmt.Errorf("cannot mount %s to read its config: %w", device, err)
	}
	err := read(os.DirFS(point))
	return errors.Join(err, unix.Unmount(point, 0))
}

func (l layout) mountAndRead(device, format string) (data Data, err error) {
	err = withMounted(device, format, func(files fs.FS) (err error) {
		data, err = l.read(files)
		return err
	})
	return data, err
}

// A fileReader returns nil for a file that does not exist.
type fileReader func(name string) ([]byte, error)

func (l layout) read(files fs.FS) (Data, error) {
	return l.readWith(func(name string) ([]byte, error) { return readOptional(files, name) })
}

func (l layout) readWith(read fileReader) (Data, error) {
	texts := map[string][]byte{}
	for _, name := range []string{l.userData, l.metadata, l.vendor, l.network} {
		text, err := read(path.Join(l.dir, name))
		if err != nil {
			return Data{}, err
		}
		texts[name] = text
	}
	switch empty := texts[l.userData] == nil && texts[l.metadata] == nil; {
	case empty && l.dir == SeedDir:
		return Data{}, nil
	case empty:
		return Data{}, fmt.Errorf("the %s drive has no file %s", l.label, path.Join(l.dir, l.userData))
	}
	data := Data{Name: l.label + "/" + l.userData, Config: texts[l.userData], Vendor: texts[l.vendor]}
	metadata, err := parse(l.label+"/"+l.metadata, texts[l.metadata])
	if err != nil {
		return data, err
	}
	data.takeMetadata(metadata)
	if l.dir == SeedDir {
		if err := data.readCarried(read); err != nil {
			return data, err
		}
	}
	data.instance = instanceIn(byDrive, metadata)
	if metadata.Get("seedfrom") != nil {
		data.Warnings = append(data.Warnings, "seedfrom in the metadata is not supported and was not read; put '#include URL' into the user data")
	}
	if err := l.readInterfaces(&data, read, metadata); err != nil {
		return data, err
	}
	format := network.FromCloudInit
	data.networkConfig = texts[l.network]
	if l.label == "config-2" {
		format, data.Vendor = network.FromOpenStack, openStackVendorData(data.Vendor)
		data.networkConfig = nil
	}
	data.setNetwork(l.label+"/"+l.network, texts[l.network], format)
	return data, nil
}

// readInterfaces takes a network in the format of interfaces(5) from the metadata, or from the
// file that this names. A description in a newer format replaces it.
func (l layout) readInterfaces(data *Data, read fileReader, metadata *document.Node) error {
	var start document.Position
	var text string
	if inline := metadata.Get("network-interfaces"); inline != nil {
		start, text = inline.At, inline.Text
		start.Line++ // of a block scalar
	}
	if name := metadata.Get("network_config").Get("content_path").Value(); name != "" {
		name = path.Join("openstack", path.Clean("/"+name))
		content, err := read(name)
		if err != nil {
			return err
		}
		start, text = document.Start(l.label+"/"+name), string(content)
	}
	if text != "" {
		data.network = func(report *document.Report) *network.Config { return network.FromInterfaces(start, text, report) }
	}
	return nil
}
