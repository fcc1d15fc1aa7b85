package diff

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// operands compares what was named: two files, two folders, or a file with the one of
// its name in a folder.
func (r *run) operands(from, to string) {
	dirA, dirB := r.areDirectories(from, to)
	switch {
	case r.isAbsent(from) && r.isAbsent(to):
		r.fail(cli.Cannot("read", from, syscall.ENOENT))
	case dirA && dirB:
		r.folders(from, to)
	case dirA:
		r.files(filepath.Join(from, filepath.Base(to)), to, false)
	case dirB:
		r.files(from, filepath.Join(to, filepath.Base(from)), false)
	default:
		r.files(from, to, false)
	}
}

// isAbsent reports whether -N makes an empty file or directory stand in for a name.
func (r *run) isAbsent(name string) bool {
	if !r.absent || name == "-" {
		return false
	}
	_, err := os.Stat(name)
	return os.IsNotExist(err)
}

// areDirectories gives an absent side the kind of the other.
func (r *run) areDirectories(from, to string) (dirA, dirB bool) {
	dirA, dirB = cli.IsDirectory(from), cli.IsDirectory(to)
	return dirA || dirB && r.isAbsent(from), dirB || dirA && r.isAbsent(to)
}

// folders compares the files that two folders hold.
func (r *run) folders(a, b string) {
	namesA, namesB := r.names(a), r.names(b)
	all := append(slices.Clone(namesA), namesB...)
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		from, to := strings.TrimSuffix(a, "/")+"/"+name, strings.TrimSuffix(b, "/")+"/"+name
		_, inA := slices.BinarySearch(namesA, name)
		_, inB := slices.BinarySearch(namesB, name)
		dirA, dirB := r.areDirectories(from, to)
		switch {
		case !inA && !r.absent:
			r.only(b, name)
		case !inB && !r.absent:
			r.only(a, name)
		case dirA && dirB && r.recurse:
			r.folders(from, to)
		case dirA && dirB:
			fmt.Fprintf(r.call.Out, "Common subdirectories: %s and %s\n", from, to)
		case dirA != dirB:
			r.differs = true
			fmt.Fprintf(r.call.Out, "File %s is a %s while file %s is a %s\n", from, kind(dirA), to, kind(dirB))
		default:
			r.files(from, to, true)
		}
	}
}

func (r *run) only(dir, name string) {
	r.differs = true
	fmt.Fprintf(r.call.Out, "Only in %s: %s\n", strings.TrimSuffix(dir, "/"), name)
}

func kind(dir bool) string {
	if dir {
		return "directory"
	}
	return "regular file"
}

func (r *run) names(dir string) []string {
	entries, err := os.ReadDir(dir)
	if err != nil && !r.isAbsent(dir) {
		r.fail(cli.Cannot("open", dir, err))
	}
	return lists.Map(entries, os.DirEntry.Name)
}
