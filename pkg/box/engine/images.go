package engine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cyphar/filepath-securejoin/pathrs-lite"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
)

func (r *Record) images() []string {
	return append([]string{r.ImageID}, r.mounted(mount.TypeImage)...)
}

// usedImages returns the IDs of the images that any container needs.
func (e *Engine) usedImages() (ids []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for what := range e.index.users {
		if strings.Contains(what, ":") {
			ids = append(ids, what)
		}
	}
	return ids
}

// releaseImages removes the files of images that were only kept for a container which is gone.
func (e *Engine) releaseImages(r *Record) {
	for _, id := range r.images() {
		if id == "" || e.UserCount(id) > 0 {
			continue
		}
		if _, err := e.Images.Find(id); errors.Is(err, image.ErrNotFound) {
			e.Images.Untidy()
			e.Images.Collect(e.usedImages)
		}
	}
}

// imagePoint reads the wish for the files of an image, or a folder of it, in a container.
func (e *Engine) imagePoint(id string, m mount.Mount) (p container.MountPoint, err error) {
	i, err := e.Images.Find(m.Source)
	if errors.Is(err, image.ErrNotFound) {
		return p, wrong("invalid mount config for type %q: No such image: %s", m.Type, tagged(m.Source))
	}
	if err != nil {
		return p, err
	}
	p = container.MountPoint{Type: m.Type, Name: i.ID.String(), Destination: path.Clean(m.Target)}
	p.Source = e.partPath(id, p.Destination)
	if o := m.ImageOptions; o != nil && o.Subpath != "" {
		if !layer.Has(e.imageLayers(i.Config), path.Clean("/"+o.Subpath)) {
			return p, wrong("invalid mount config for type %q: the image has no %s", m.Type, o.Subpath)
		}
		p.Mode = o.Subpath
	}
	return p, nil
}

// partPath is where the image, or the folder of a volume, that a container wants at a place is
// mounted for it.
func (e *Engine) partPath(id, place string) string {
	name := url.PathEscape(strings.Trim(place, "/"))
	if name == "" || len(name) >= unix.NAME_MAX { // mountImage adds a character
		name = fmt.Sprintf("%%%%%x", sha256.Sum256([]byte(name))) // no escaped name begins with %%
	}
	return filepath.Join(e.run(id), "images", name)
}

// imageLayers returns the folders of an image's layers, the topmost first.
func (e *Engine) imageLayers(i *v1.ConfigFile) (dirs []string) {
	for _, diff := range slices.Backward(i.RootFS.DiffIDs) {
		if dir := e.Images.Layer(diff); !slices.Contains(dirs, dir) { // overlayfs takes none twice, and the upper one hides the lower
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// mountImage mounts an image read-only, or the file or directory of it that was asked for.
func (e *Engine) mountImage(id string, p container.MountPoint) error {
	i, err := e.Images.Config(p.Name)
	if err != nil {
		return err
	}
	empty := filepath.Join(e.run(id), "empty") // overlayfs wants two folders; over a bind mount a privileged container could write
	whole := p.Source
	if p.Mode != "" {
		whole += "%" // no other mount's partPath ends so
	}
	for _, dir := range []string{whole, empty} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	dirs := e.imageLayers(i)
	if len(dirs) == 0 {
		return nil // it has no files, and no subpath
	}
	err = thread.Run(func() error { // as in mountOverlay
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Chdir(filepath.Dir(dirs[0])); err != nil {
			return err
		}
		options := "lowerdir="
		for _, dir := range dirs {
			options += filepath.Base(dir) + ":"
		}
		return unix.Mount("overlay", whole, "overlay", unix.MS_RDONLY, options+empty)
	})
	if err != nil || p.Mode == "" {
		return err
	}
	return bindPart(whole, p.Mode, p.Source)
}

// bindPart mounts a file or folder of a volume at another place. No link leads out of the volume.
func bindPart(volume, part, place string) error {
	handle, err := pathrs.OpenInRoot(volume, part)
	if err != nil {
		return err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	if err := makeMountPoint(place, info.IsDir(), 0o700); err != nil {
		return err
	}
	return unix.Mount(fmt.Sprintf("/proc/self/fd/%d", handle.Fd()), place, "", unix.MS_BIND|unix.MS_REC, "")
}

// unmountParts takes away what mountImage and bindPart have mounted, and mountShifted when it was
// cut short.
func (e *Engine) unmountParts(id string) (all error) {
	for _, dir := range []string{filepath.Join(e.run(id), "images"), filepath.Join(e.run(id), "layers")} {
		mounted, err := names(dir)
		all = errors.Join(all, err)
		for _, name := range mounted {
			for range 2 { // earlier releases mounted an image and its subpath at one place
				all = errors.Join(all, unmount(filepath.Join(dir, name)))
			}
		}
	}
	return all
}

// makeMountPoint creates an empty directory or file, and its missing parents.
func makeMountPoint(place string, isDir bool, parentMode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(place), parentMode); err != nil {
		return err
	}
	if isDir {
		return os.Mkdir(place, 0o700)
	}
	return os.WriteFile(place, nil, 0o600)
}
