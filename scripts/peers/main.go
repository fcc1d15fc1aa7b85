// Command peers pins and unpacks the programs that the tests compare ours with, so that a test
// has the same result on every host. clitest.UseLocked makes them a test's /usr.
//
//	go run ./scripts/peers lock        pin the current versions: `make lock`
//	go run ./scripts/peers unpack DIR  merge the pinned packages into a new directory
//	go run ./scripts/peers podman      print the directory of the pinned podman
//
// They have a lock of their own because the daily job renews the image's, and a new version of a
// program that no node has must neither cause a release nor hold one back.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const (
	home = "scripts/peers/"
	list = home + "packages"
)

func lockFile(a arch.Arch) string { return home + filepath.Base(debian.LockFile(a)) }

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	build, err := filepath.Abs("build")
	if err != nil {
		return err
	}
	switch {
	case len(args) == 1 && args[0] == "lock":
		for _, a := range arch.All() {
			if err := lock(debian.ArchiveIn(build, a), a); err != nil {
				return err
			}
			if err := lockPodman(debian.NewestIn(build, a), a); err != nil {
				return err
			}
		}
		return nil
	case len(args) == 2 && args[0] == "unpack":
		return unpack(debian.ArchiveIn(build, arch.Host()), args[1])
	case len(args) == 1 && args[0] == "podman":
		return printPodman(debian.NewestIn(build, arch.Host()))
	}
	return errors.New("expected lock, podman, or unpack DIRECTORY")
}

func lock(archive *debian.Archive, a arch.Arch) error {
	fmt.Printf("== %s\n", lockFile(a))
	names, err := root.ReadLines(list, a)
	if err != nil {
		return err
	}
	names, err = archive.WithLibraries(names)
	if err != nil {
		return err
	}
	comment := "Packages of Debian " + debian.Suite + " that the tests compare with: name, version, SHA-256.\n`make lock` writes this file from " + list + ".\n"
	return archive.Relock(lockFile(a), comment, names, os.Stdout)
}

// merge is a script that copies the directories in its arguments into the current one. The links
// are those that dpkg's alternatives would make. Nothing stays setuid, because the files may come
// to belong to another user than root.
const merge = `for package; do cp -a --reflink=auto "$package/." .; done
ln -s mawk usr/bin/awk
ln -s nc.openbsd usr/bin/nc
ln -s which.debianutils usr/bin/which
chmod -R a+rX,ug-s .`

func unpack(archive *debian.Archive, dir string) error {
	pinned, err := debian.ReadLock(lockFile(arch.Host()))
	if err != nil {
		return err
	}
	used, err := archive.Fetch(pinned, warn)
	if err != nil {
		return err
	}
	partial := dir + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if err := os.Mkdir(partial, 0o755); err != nil {
		return err
	}
	cmd := exec.Command("sh", "-ec", merge, "sh")
	cmd.Dir = partial
	for _, p := range used {
		cmd.Args = append(cmd.Args, archive.Dir(p))
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot merge the packages in %s: %w\n%s", partial, err, out)
	}
	return os.Rename(partial, dir)
}
