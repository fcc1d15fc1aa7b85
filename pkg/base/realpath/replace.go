package realpath

import "path/filepath"

// SameEntry reports whether following every symlink of path ends at the directory entry named
// by entry. Replacing that entry with a link to path would destroy the file.
func SameEntry(path, entry string) bool {
	resolved, err := Resolve(path, ExistAll)
	if err != nil {
		return false
	}
	dir, err := Resolve(filepath.Dir(entry), ExistAll)
	if err != nil {
		return false
	}
	return resolved == filepath.Join(dir, filepath.Base(entry))
}
