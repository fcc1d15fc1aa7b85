package boxgenerator

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// requireChecks writes a drop-in to dir for each mount of /etc that has to wait for the check of its
// device. It reads the mount units and fstab below root.
func requireChecks(root fs.FS, dir string) error {
	fstab, _ := fs.ReadFile(root, "etc/fstab") // most nodes have none
	entries := mount.ParseTable(string(fstab))
	names, _ := fs.Glob(root, "etc/systemd/system/*.mount") // the pattern is valid
	for _, name := range names {
		entries = append(entries, readMountUnit(root, name))
	}
	var problems []error
	for _, e := range entries {
		device := checkedDevice(e)
		if device == "" {
			continue
		}
		service := "systemd-fsck@" + unit.UnitNamePathEscape(device) + ".service"
		dropIn := filepath.Join(dir, unit.UnitNamePathEscape(realPath(e.Target))+".mount.d")
		err := os.MkdirAll(dropIn, 0o755)
		if err == nil {
			err = os.WriteFile(dropIn+"/50-fsck.conf", []byte("[Unit]\nRequires="+service+"\nAfter="+service+"\n"), 0o644)
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// realPath follows the links of the root, such as /srv, as systemd does for fstab.
func realPath(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil || name == "/" {
		return resolved
	}
	return path.Join(realPath(path.Dir(name)), path.Base(name))
}

func readMountUnit(root fs.FS, name string) (e mount.Entry) {
	text, _ := fs.ReadFile(root, name)                                     // systemd reports
	options, _ := unit.DeserializeOptions(strings.NewReader(string(text))) // both errors
	fields := map[string]*string{"What": &e.Source, "Where": &e.Target, "Type": &e.Type, "Options": &e.Options}
	for _, o := range options {
		if field := fields[o.Name]; field != nil && o.Section == "Mount" {
			*field = o.Value
		}
	}
	return e
}

// checkedDevice returns "" for a mount that needs no check. XFS and btrfs check themselves.
func checkedDevice(e mount.Entry) string {
	options := strings.Split(e.Options, ",")
	writable := !slices.Contains(options, "ro") && !slices.Contains(options, "bind")
	mayBeExt := slices.Contains([]string{"", "auto", "ext2", "ext3", "ext4"}, e.Type)
	if !writable || !mayBeExt || !path.IsAbs(e.Target) || strings.ContainsAny(e.Source+e.Target, `% "`) {
		return ""
	}
	switch tag, value, _ := strings.Cut(e.Source, "="); tag {
	case "UUID", "LABEL", "PARTUUID", "PARTLABEL":
		if strings.Trim(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != "" {
			return "" // udev would escape it
		}
		return "/dev/disk/by-" + strings.ToLower(tag) + "/" + value
	}
	if strings.HasPrefix(e.Source, "/dev/") {
		return e.Source
	}
	return ""
}
