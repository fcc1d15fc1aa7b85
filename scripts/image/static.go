package main

import (
	"path/filepath"

	"github.com/corebox-os/corebox/scripts/image/debian"
)

// A staticLibrary is a Debian package whose C code is in the binary.
type staticLibrary struct {
	debian.Package
	copyright string // a file
}

// staticLibraries returns glibc and libseccomp.
func (b *builder) staticLibraries() ([]staticLibrary, error) {
	s, err := b.fetchNamed(b.arch, staticPackages())
	if err != nil {
		return nil, err
	}
	var libraries []staticLibrary
	for _, p := range s.packages {
		libraries = append(libraries, staticLibrary{p, filepath.Join(s.archive.Dir(p), "usr/share/doc", p.Name, "copyright")})
	}
	return libraries, nil
}
