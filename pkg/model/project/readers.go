package project

import "io/fs"

// IsReadableByAll reports whether every user may read a file, or list and enter a directory.
func IsReadableByAll(mode fs.FileMode) bool {
	if mode.IsDir() {
		return mode&0o055 == 0o055
	}
	return mode&0o044 == 0o044
}

// ReadableByAll has the result of IsReadableByAll for each of the service's files on a node, by path. It leaves out symbolic links.
func (s Service) ReadableByAll() map[string]bool {
	all := map[string]bool{}
	for _, f := range s.Files {
		mode := f.Mode
		if owner, hasOwner := s.Owners[f.Path]; hasOwner {
			mode = mode.Type() | owner.Perm
		}
		if mode.Type() != fs.ModeSymlink {
			all[f.Path] = IsReadableByAll(mode)
		}
	}
	return all
}
