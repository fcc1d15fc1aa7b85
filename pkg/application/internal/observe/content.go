package observe

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/application/internal/delivery"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
)

// maxStamped bounds the walk for a stamp, during which the service is stopped.
const maxStamped = 50000

// inspectData looks into the places, and at the project's files.
func (v observation) inspectData() {
	v.Written, v.Stamps, v.Edited = map[string]bool{}, map[string]string{}, map[string][]string{}
	v.Rewritten = map[string][]string{}
	tree, err := delivery.Open(v.Facts)
	if err != nil {
		v.Unreadable = cmp.Or(v.Unreadable, err)
		return
	}
	v.HasFiles, v.Files = tree.HasFiles(), tree.Mounts()
	for _, s := range v.Services {
		if v.Preview {
			v.Edited[s.Name] = tree.EditedByHand(s)
			v.Rewritten[s.Name] = tree.Rewritten(s)
		}
	}
	v.compareWithDonor(tree)
	mountPoints := v.Record.MountPoints()
	for _, p := range v.Places() {
		if _, isKnown := v.Written[p.Location]; isKnown {
			continue
		}
		found, exists := v.Volumes[p.Volume]
		switch {
		case p.Shipped != "":
			v.Written[p.Location] = tree.IsWritten(p.Shipped)
		case p.Volume != "" && !exists && !filepath.IsAbs(p.Path), found.Options["type"] == "tmpfs":
			v.Written[p.Location] = false
		case found.Options["device"] != "" && found.BoundPath() == "": // it is mounted only while a container runs
			v.Written[p.Location] = true
			continue
		default:
			v.Written[p.Location] = HasContent(p.Path, mountPoints) && !v.isCopyOfProject(tree, p)
		}
		if v.Written[p.Location] && v.NeedsStamp(p.Location) {
			v.Stamps[p.Location] = Stamp(p.Path)
		}
	}
}

func (v observation) compareWithDonor(tree *delivery.Tree) {
	v.Unsent, v.Differing = map[string]string{}, map[string]string{}
	for _, s := range v.Services {
		for _, place := range v.Donor.Data[s.Name].Places {
			if m, _ := s.MountAt(place.Target); m.Shipped != "" {
				v.Differing[place.Location] = tree.FirstDiffering(m.Shipped, place.Path)
			}
		}
		for _, m := range s.Mounts {
			if place, found := v.ReadByDonor(s, m); found {
				v.Unsent[place.Location] = tree.FirstUnsent(m.Shipped, place.Path)
			}
		}
	}
}

// isCopyOfProject reports whether a donor's path has exactly the files that its successor gets anyway.
func (v observation) isCopyOfProject(tree *delivery.Tree, p spec.Place) bool {
	return p.Volume == "" && slices.ContainsFunc(v.Services, func(s spec.Service) bool {
		m, _ := s.MountAt(p.Target)
		return s.Consent.Adopt != "" && m.Shipped != "" && tree.HasOnlyFilesOf(m.Shipped, p.Path)
	})
}

// HasContent reports whether a tree has a file or a link that is not one of some mount points. In doubt it has.
func HasContent(top string, mountPoints map[string]bool) (has bool) {
	_ = filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error { // it returns no error
		if err != nil {
			has = name != top || !errors.Is(err, fs.ErrNotExist)
		} else {
			has = delivery.IsContent(entry) && !mountPoints[name]
		}
		if has {
			return fs.SkipAll
		}
		return nil
	})
	return has
}

// Stamp changes when a file of a tree is added, deleted, replaced or written to. It ignores owners and modes, which
// many images set at each start. It is empty if the tree is too large, or cannot be read.
func Stamp(top string) string {
	sum, count := sha256.New(), 0
	err := filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		count++
		if count > maxStamped {
			return fs.SkipAll
		}
		if err != nil || !delivery.IsContent(entry) {
			return err
		}
		var info unix.Stat_t
		if err := unix.Lstat(name, &info); err != nil {
			return err
		}
		_, err = fmt.Fprintf(sum, "%q %d %d %d\n", name, info.Ino, info.Size, info.Mtim.Nano())
		return err
	})
	if err != nil || count > maxStamped {
		return ""
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil))
}
