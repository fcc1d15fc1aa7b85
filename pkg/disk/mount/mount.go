// Package mount attaches file systems as mount(8) does: it reads options and tables,
// finds devices by their tags, tells the type of what has none given, and sets up loop
// devices for images. systemd runs the applet above it for every mount unit.
package mount

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// A Request is one file system to mount.
type Request struct {
	Source  string // a device, an image, LABEL=..., or whatever the type takes
	Target  string
	Type    string // "" or "auto" to look; "ext4,xfs" to try one after the other
	Options Options

	WriteOrFail bool // do not fall back to read-only on a medium that is write-protected
	// NFS mounts the types nfs and nfs4, if it is not nil and no option addr= names the server.
	NFS func(Request) error
}

// ErrReadOnly is no failure: the medium is write-protected and was mounted read-only.
var ErrReadOnly = errors.New("it is write-protected, so it was mounted read-only")

// Mount does what r says.
func Mount(r Request) error {
	o := r.Options
	const change = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_MOVE
	switch {
	case o.Flags&change == unix.MS_MOVE:
		return unix.Mount(r.Source, r.Target, "", unix.MS_MOVE, "")
	case o.Flags&change == unix.MS_BIND:
		if err := makeTarget(r); err != nil {
			return err
		}
		if err := unix.Mount(r.Source, r.Target, "", o.Flags&(unix.MS_BIND|unix.MS_REC), ""); err != nil {
			return err
		}
		if err := addAttributes(r.Target, o.Flags); err != nil {
			return err
		}
	case o.Flags&change != 0:
		if err := unix.Mount(r.Source, r.Target, r.Type, o.Flags, o.Data); err != nil {
			return err
		}
	case r.Source == "" && r.Type == "" && len(o.Propagation) > 0: // only that is asked for
	default:
		if err := makeTarget(r); err != nil {
			return err
		}
		if err := mountNew(r); err != nil && !errors.Is(err, ErrReadOnly) {
			return err
		} else if err != nil {
			return errors.Join(err, spread(r))
		}
	}
	return spread(r)
}

// addAttributes restricts a bind mount, which starts with what its source has.
func addAttributes(target string, flags uintptr) error {
	var attributes unix.MountAttr
	for flag, attribute := range map[uintptr]uint64{
		unix.MS_RDONLY: unix.MOUNT_ATTR_RDONLY, unix.MS_NOSUID: unix.MOUNT_ATTR_NOSUID,
		unix.MS_NODEV: unix.MOUNT_ATTR_NODEV, unix.MS_NOEXEC: unix.MOUNT_ATTR_NOEXEC,
		unix.MS_NODIRATIME: unix.MOUNT_ATTR_NODIRATIME, unix.MS_NOSYMFOLLOW: unix.MOUNT_ATTR_NOSYMFOLLOW,
		unix.MS_NOATIME: unix.MOUNT_ATTR_NOATIME, unix.MS_STRICTATIME: unix.MOUNT_ATTR_STRICTATIME,
	} {
		if flags&flag != 0 {
			attributes.Attr_set |= attribute
		}
	}
	if attributes.Attr_set&(unix.MOUNT_ATTR_NOATIME|unix.MOUNT_ATTR_STRICTATIME) != 0 || flags&unix.MS_RELATIME != 0 {
		attributes.Attr_clr = unix.MOUNT_ATTR__ATIME
	}
	if attributes.Attr_set|attributes.Attr_clr == 0 {
		return nil
	}
	return unix.MountSetattr(unix.AT_FDCWD, target, 0, &attributes)
}

func spread(r Request) error {
	for _, p := range r.Options.Propagation {
		if err := unix.Mount("", r.Target, "", p, ""); err != nil {
			return err
		}
	}
	return nil
}

// makeTarget makes the mount point when an option asks for that.
func makeTarget(r Request) error {
	mode, ok := r.Options.Local["x-mount.mkdir"]
	if !ok {
		if mode, ok = r.Options.Local["X-mount.mkdir"]; !ok {
			return nil
		}
	}
	bits, err := strconv.ParseUint("0"+mode, 8, 12)
	if err != nil {
		return fmt.Errorf("the mode of x-mount.mkdir is not octal: %s", mode)
	}
	bits = cmp.Or(bits, 0o755)
	return os.MkdirAll(r.Target, fs.FileMode(bits))
}

func mountNew(r Request) error {
	_, statErr := os.Stat(r.Source)
	namesServer := strings.Contains(r.Source, ":/") && errors.Is(statErr, fs.ErrNotExist)
	if namesServer && (r.Type == "" || r.Type == "auto") {
		r.Type = "nfs"
	}
	isNFS := r.Type == "nfs" || r.Type == "nfs4"
	if isNFS && r.NFS != nil && !strings.Contains(","+r.Options.Data, ",addr=") {
		return r.NFS(r)
	}
	source, err := Resolve(r.Source)
	if err != nil {
		return err
	}
	kinds := strings.FieldsFunc(r.Type, func(c rune) bool { return c == ',' })
	if len(kinds) == 0 || r.Type == "auto" {
		kind, err := TypeOf(source, r.Options)
		if err != nil {
			return err
		}
		kinds = []string{kind}
	}
	info, err := os.Stat(source)
	isImage := err == nil && info.Mode().IsRegular() && !needsNoDevice(kinds[0])
	if r.Options.Has("loop") || isImage {
		device, err := attach(source, r.Options)
		if err != nil {
			return fmt.Errorf("cannot attach it to a loop device: %w", err)
		}
		defer device.Close() // the mount keeps it from now on; without one it goes away
		source = device.Name()
	}
	for _, kind := range kinds {
		if err = mountDevice(source, r, kind); err == nil || errors.Is(err, ErrReadOnly) {
			break
		}
	}
	return err
}

func mountDevice(source string, r Request, kind string) error {
	flags := r.Options.Flags
	err := unix.Mount(source, r.Target, kind, flags, r.Options.Data)
	if errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("this kernel does not support the file system type %s: %w", kind, err)
	}
	protected := errors.Is(err, unix.EROFS) || errors.Is(err, unix.EACCES)
	if !protected || flags&unix.MS_RDONLY != 0 || r.WriteOrFail {
		return err
	}
	if unix.Mount(source, r.Target, kind, flags|unix.MS_RDONLY, r.Options.Data) != nil {
		return err
	}
	return ErrReadOnly
}

// needsNoDevice says whether a type stands for itself: the source of a tmpfs is a mere
// name, even if there is a file of that name.
func needsNoDevice(kind string) bool {
	known, _ := os.ReadFile("/proc/filesystems")
	return strings.Contains("\n"+string(known), "\nnodev\t"+kind+"\n")
}

// Resolve turns LABEL=, UUID=, PARTLABEL= and PARTUUID= into the path of a device. Other
// names stay.
func Resolve(source string) (string, error) {
	tag, value, ok := strings.Cut(source, "=")
	if !ok || !slices.Contains([]string{"LABEL", "UUID", "PARTLABEL", "PARTUUID"}, tag) {
		return source, nil
	}
	path, err := block.Host().Find(tag, strings.Trim(value, `"`))
	if errors.Is(err, fs.ErrNotExist) {
		return "", missing(source)
	}
	return path, err
}

// missing is fs.ErrNotExist for a tag that no device has.
type missing string

func (m missing) Error() string {
	return fmt.Sprintf("there is no device with %s; 'blkid' lists them", string(m))
}

func (missing) Is(target error) bool { return target == fs.ErrNotExist }

// TypeOf looks at a device or an image.
func TypeOf(source string, o Options) (string, error) {
	f, err := os.Open(source)
	if err != nil {
		return "", err
	}
	defer f.Close()
	offset, err := o.offset("offset")
	if err != nil {
		return "", err
	}
	content, err := blkid.Probe(shifted{f, int64(offset)})
	switch {
	case errors.Is(err, blkid.ErrAmbiguous):
		return "", fmt.Errorf("%w: specify the type with -t", err)
	case err != nil:
		return "", err
	case content.Type == "" && content.Table != "":
		return "", fmt.Errorf("it has partitions: mount one of those")
	case content.Type == "":
		return "", fmt.Errorf("there is no known file system on %s: specify its type with -t", filepath.Base(source))
	}
	return content.Type, nil
}

// shifted reads from an offset on.
type shifted struct {
	f  *os.File
	by int64
}

func (s shifted) ReadAt(b []byte, at int64) (int, error) { return s.f.ReadAt(b, at+s.by) }
