package observe

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
)

// maxStamped bounds the walk for a stamp, during which the service is stopped.
const maxStamped = 50000

// inspectData looks into the places, and at the project's files.
func (v observation) inspectData() {
	v.Written, v.Stamps, v.Edited = map[string]bool{}, map[string]string{}, map[string][]string{}
	v.Rewritten = map[string][]string{}
	tree, err := shipping.Open(v.Facts)
	if err != nil {
		v.Unreadable = cmp.Or(v.Unreadable, err)
		return
	}
	v.noteJournals(tree)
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
		case v.LacksDisk(p.Path):
			v.Written[p.Location] = true
		case p.Shipped != "":
			v.Written[p.Location] = tree.IsWritten(p.Shipped)
		case p.Volume != "" && !exists && !filepath.IsAbs(p.Path), found.IsInMemory():
			v.Written[p.Location] = false
		case found.IsMountedOnUse():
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

func (v observation) compareWithDonor(tree *shipping.Tree) {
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
func (v observation) isCopyOfProject(tree *shipping.Tree, p spec.MountedPlace) bool {
	isOfService := v.Donor.IsCeded(p.Location) || v.Donor.IsAdopted(p)
	return p.Volume == "" && !isOfService && slices.ContainsFunc(v.Services, func(s spec.Service) bool {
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
			has = shipping.IsContent(entry) && !mountPoints[name]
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
		if err != nil || !shipping.IsContent(entry) {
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

// volumeDir leads to the engine's volumes before any exists, because its parent is the engine's root or a link to that.
const volumeDir = "/var/lib/docker/volumes"

// findDisks notes the file system that each directory of the node is on now.
func (v observation) findDisks() error {
	points, err := hostpath.MountPoints()
	if err != nil {
		return err
	}
	v.Disks, v.OwnDisk = map[string]datarecord.Disk{}, points.Of(v.filesDir)
	v.VolumeDir = RealPath(volumeDir)
	v.Disks[v.VolumeDir] = points.Look(v.VolumeDir)
	for _, p := range v.Places() {
		found, exists := v.Volumes[p.Volume]
		isOfEngine := exists && found.BoundPath() == ""
		if filepath.IsAbs(p.Path) && p.Shipped == "" && !isOfEngine {
			v.Disks[p.Path] = points.Look(p.Path)
		}
	}
	return nil
}

// findStrays costs a walk, so only a preview has it.
func (v observation) findStrays(ctx context.Context) error {
	if !v.Preview {
		return nil
	}
	v.Strays = map[string]state.Stray{}
	for _, c := range v.Containers {
		found, err := FindStray(ctx, v.boxd, c.ID, c.Mounts)
		if err != nil {
			return err
		}
		if found.Bytes > v.Strays[c.Service].Bytes {
			v.Strays[c.Service] = found
		}
	}
	return nil
}

// The least that a container must have written to itself for an empty place to be suspect. A service that uses another
// of its places may just have no uploads yet.
const (
	minStray            = 1 << 20
	minStrayBesideOther = 32 << 20
)

func writablePlaces(places []spec.MountedPlace) []spec.MountedPlace {
	return state.Without(places, func(p spec.MountedPlace) bool { return p.ReadOnly || p.IsSystem })
}

// EmptyPlaces returns the places for data that a container could write to, and that have no file.
func EmptyPlaces(places []spec.MountedPlace) []spec.MountedPlace {
	return state.Without(writablePlaces(places), func(p spec.MountedPlace) bool { return HasContent(p.Path, nil) })
}

// FindStray returns the zero value unless a container has written much to its own layer, and nothing to one of its places.
func FindStray(ctx context.Context, boxd client.APIClient, id string, places []spec.MountedPlace) (state.Stray, error) {
	writable, empty := writablePlaces(places), EmptyPlaces(places)
	if len(empty) == 0 {
		return state.Stray{}, nil
	}
	found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{Size: true})
	if err != nil && !errdefs.IsNotFound(err) {
		return state.Stray{}, fmt.Errorf("cannot measure the container %.12s: %w", id, err)
	}
	least := int64(minStray)
	if len(empty) < len(writable) {
		least = minStrayBesideOther
	}
	if bytes := found.Container.SizeRw; bytes != nil && *bytes >= least {
		return state.Stray{Place: empty[0], Bytes: uint64(*bytes)}, nil
	}
	return state.Stray{}, nil
}
