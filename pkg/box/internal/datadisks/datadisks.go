// Package datadisks keeps a node's containers from starting empty. It lists the file systems that containers have
// had data on, and refuses a start that needs one which is not mounted, as when the extension for ZFS or iSCSI is damaged.
// The list is the node's and not a container's, because a unit creates a new container at each boot.
// Deployed services have records of their own; see package datarecord.
package datadisks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/moby/sys/mountinfo"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/realpath"
	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// File has a line for each file system: its type, a space, and its mount point. Only a node has its directory.
const File = "/var/lib/corebox/container-disks"

// A Guard needs no setup.
type Guard struct {
	mu sync.Mutex // for File
}

// Admit fails if one of the paths that a container mounts lacks its file system. Otherwise it notes their file systems.
// On a host that is no node it does nothing, as Docker would.
func (g *Guard) Admit(root string, sources []string) error {
	file := filepath.Join(root, File)
	state, err := filepath.EvalSymlinks(filepath.Dir(file))
	if len(sources) == 0 || err != nil {
		return nil
	}
	h := host{state: state, isEmpty: hasNoFiles, lacksZFS: func() bool { return lacksZFS(os.DirFS(root)) }}
	if h.mounts, err = mountinfo.GetMounts(nil); err != nil {
		return fmt.Errorf("cannot list the mounts: %w", err)
	}
	known, err := read(file)
	if err != nil {
		return err
	}
	var used []disk
	for _, source := range sources {
		source, err := realpath.Resolve(source, realpath.ExistNothing)
		if err != nil { // mounting it fails too, and says why
			continue
		}
		if d, isMissing := h.missing(known, source); isMissing {
			return fmt.Errorf("cannot mount %s without its data: the %s file system at %s is not mounted; "+
				"mount it, or delete its line in %s if it is gone for good", source, d.kind, d.point, File)
		}
		used = append(used, h.disksOf(source)...)
	}
	if !slices.ContainsFunc(used, func(d disk) bool { return !slices.Contains(known, d) }) {
		return nil
	}
	return g.note(file, used)
}

// ErrNotNoted is no reason to refuse a start: a full STATE must not stop a container whose data is elsewhere.
var ErrNotNoted = errors.New("cannot note the container's file systems")

func (g *Guard) note(file string, used []disk) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	known, err := read(file)
	if err != nil {
		return err
	}
	lines := lists.Map(slices.Concat(known, used), func(d disk) string { return d.kind + " " + d.point + "\n" })
	slices.Sort(lines)
	if err := atomicfile.Write(file, []byte(strings.Join(slices.Compact(lines), "")), 0o644); err != nil {
		return fmt.Errorf("%w: %w", ErrNotNoted, err)
	}
	return nil
}

func read(file string) (all []disk, err error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read which file systems containers need: %w", err)
	}
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		kind, point, _ := strings.Cut(strings.TrimRight(line, "\r\n"), " ")
		if filepath.IsAbs(point) {
			all = append(all, disk{kind: kind, point: point})
		}
	}
	return all, nil
}

// hasNoFiles does not count directories, which the engine creates for missing sources. It is false in doubt.
func hasNoFiles(dir string) bool {
	isEmpty := true
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the function returns no error
		if errors.Is(err, fs.ErrNotExist) || err == nil && entry.IsDir() {
			return nil
		}
		isEmpty = false
		return fs.SkipAll
	})
	return isEmpty
}

// lacksZFS reports whether a node names that extension, and has not merged it.
func lacksZFS(root fs.FS) bool {
	named, _ := extension.Configured(root) // the node's health check reports an invalid file
	return named[zfs] != nil && !extension.Extension{Name: zfs}.IsMerged(root)
}
