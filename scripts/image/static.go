package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
)

// A staticLibrary is a Debian package whose C code is in the binary.
type staticLibrary struct {
	name, version string
	copyright     string // a file of this host
}

// staticLibraries returns glibc and libseccomp. They are the build host's packages, except for
// the libseccomp of a cross build.
func (b *builder) staticLibraries() ([]staticLibrary, error) {
	libc := "libc6-dev:" + b.arch.Go()
	if b.cross() {
		libc = "libc6-dev-" + b.arch.Go() + "-cross"
	}
	glibc, err := installedLibrary(libc)
	if err != nil {
		return nil, err
	}
	if !b.cross() {
		seccomp, err := installedLibrary(crossLibrary + ":" + b.arch.Go())
		return []staticLibrary{glibc, seccomp}, err
	}
	p, dir, err := b.fetchCrossLibrary()
	return []staticLibrary{glibc, {p.Name, p.Version, filepath.Join(dir, "usr/share/doc", p.Name, "copyright")}}, err
}

func installedLibrary(name string) (staticLibrary, error) {
	var library staticLibrary
	out, err := exec.Command("dpkg-query", "-W", "-f", "${Package} ${Version}", name).Output()
	if err == nil {
		_, err = fmt.Sscan(string(out), &library.name, &library.version)
	}
	if err != nil {
		return library, fmt.Errorf("cannot find the version of %s: %w", name, err)
	}
	library.copyright = filepath.Join("/usr/share/doc", library.name, "copyright")
	return library, nil
}
