package sysext

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// aside is a root directory with nothing but the merged extensions. It cannot be in /run, where
// systemd-sysext keeps its mounts to itself.
const aside = "/var/lib/extensions.merged"

// mergeAside has systemd check and merge the images there. args are the user's. Only at a boot, before
// any service runs, does it move the mounts that fstab has made in the extensions' directories.
func mergeAside(images []image, args []string, atBoot bool) error {
	if atBoot {
		removeEmptyDirsIn(aside + "/opt")
		removeEmptyDirsIn(aside + "/usr")
	} else if err := checkNoMountsAside(); err != nil {
		return err
	}
	if len(images) == 0 && !exists(aside+"/usr"+mergedMark) {
		return nil
	}
	for _, dir := range []string{"/etc", "/usr", "/opt"} {
		if err := os.MkdirAll(aside+dir, 0o755); err != nil {
			return err
		}
	}
	const etc = aside + "/etc"
	_ = unix.Unmount(etc, unix.MNT_DETACH) // of a run that was killed
	if err := unix.Mount("tmpfs", etc, "tmpfs", 0, "mode=700"); err != nil {
		return err
	}
	defer func() { warn(unix.Unmount(etc, unix.MNT_DETACH)) }()
	if err := os.Mkdir(etc+"/extensions", 0o700); err != nil {
		return err
	}
	if err := bind("/etc/os-release", etc+"/os-release"); err != nil {
		return err
	}
	for _, i := range images {
		name := etc + "/extensions/" + i.Name
		if i.Type == "raw" {
			name += ".raw"
		}
		if err := bind(i.Path, name); err != nil {
			return err
		}
	}
	checks := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg != "--force" && !strings.HasPrefix(arg, "--image-policy=") })
	refresh := command("/usr:/opt", append(checks, "--root="+aside, "--no-reload", "refresh")...)
	refresh.Env = append(refresh.Env, "SYSTEMD_LOG_LEVEL=warning")
	return withoutMountsIn(aside+"/opt", func() error { return withoutMountsIn(aside+"/usr", refresh.Run) })
}

// bind creates the mount point too.
func bind(from, to string) error {
	var err error
	if isDir(from + "/") {
		err = os.Mkdir(to, 0o700)
	} else {
		err = os.WriteFile(to, nil, 0o600)
	}
	if err != nil {
		return err
	}
	return os.NewSyscallError("mount "+from, unix.Mount(from, to, "", unix.MS_BIND, ""))
}
