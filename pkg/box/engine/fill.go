package engine

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/internal/populate"
	mountoptions "github.com/corebox-os/corebox/pkg/disk/mount"
)

// fillVolumes gives the empty volumes of a new container what its image has at their destination.
// As in dockerd, the first container to be CREATED decides that, and one that is never started can
// hand files to others. If a volume has to wait for its device, each start fills the empty ones.
func (e *Engine) fillVolumes(c *Container, donors []donor) error {
	r := c.Record()
	volumes := slices.DeleteFunc(slices.Clone(r.Mounts), func(p container.MountPoint) bool { return p.Type != mount.TypeVolume })
	if len(volumes) == 0 || r.More.Pause || r.More.Fleeting { // most steps of a build are never started
		return nil
	}
	own := slices.DeleteFunc(volumes, func(p container.MountPoint) bool { return r.inherited(p, donors) })
	defer e.unmountVolumes(&r)
	complete, failed := e.fillFromImage(&r, own)
	if err := e.unmountParts(r.ID); err != nil {
		return errors.Join(failed, err)
	}
	if err := errors.Join(failed, os.RemoveAll(e.run(r.ID))); err != nil || !complete {
		return err
	}
	return e.update(c, func(r *Record) { r.Filled = true })
}

// fillFromImage reports whether it could reach all of the volumes.
func (e *Engine) fillFromImage(r *Record, volumes []container.MountPoint) (complete bool, err error) {
	if len(volumes) == 0 {
		return true, nil
	}
	if err := os.MkdirAll(filepath.Dir(e.run(r.ID)), 0o711); err != nil { // containers in user namespaces pass through it
		return false, err
	}
	root := e.partPath(r.ID, "/")
	if err := e.mountImage(r.ID, container.MountPoint{Name: r.ImageID, Source: root}); err != nil { // from now on, inUse counts this container
		return false, fmt.Errorf("cannot mount the image to fill the volumes: %w", err)
	}
	complete = true
	for _, p := range volumes {
		dir, reached := e.reach(r, p)
		complete = complete && reached
		if !reached {
			continue
		}
		if err := e.fill(r, p, root, dir, nil); err != nil {
			return false, err
		}
	}
	return complete, nil
}

// inherited reports whether the container has a volume through --volumes-from.
func (r *Record) inherited(p container.MountPoint, donors []donor) bool {
	_, requested := r.source(p)
	return !requested && slices.ContainsFunc(donors, func(d donor) bool { return slices.Contains(d.needs(), p.Name) })
}

// reach returns the directory of a mount, if that needs no server or disk. A subpath or the source of
// a bind may exist only by the start, which reports it otherwise.
func (e *Engine) reach(r *Record, p container.MountPoint) (dir string, reached bool) {
	v, err := e.Volumes.Find(p.Name)
	if err != nil {
		return "", false
	}
	bind := mountoptions.ParseOptions(v.Options["o"]).Flags&unix.MS_BIND != 0
	if v.Options["type"] != "" && !bind {
		return "", false
	}
	dir, err = e.Volumes.Mount(p.Name, true)
	if part := r.Parts[p.Destination]; err == nil && part != "" {
		place := e.partPath(r.ID, p.Destination)
		return place, bindPart(dir, part, place) == nil
	}
	return dir, err == nil
}

// fill copies what root has at a volume's destination into the directory to, if that is empty
// and the container has not filled it before. The files are on the disk when it returns.
func (e *Engine) fill(r *Record, p container.MountPoint, root, to string, change func(*tar.Header)) error {
	unlock := e.lockToFill(to)
	defer unlock()
	if err := populate.Resume(to); err != nil {
		return fmt.Errorf("cannot finish an interrupted copy to the volume %s: %w", p.Name, err)
	}
	if r.Filled || strings.Contains(p.Mode, "nocopy") || volumeOptions(r, p.Destination).NoCopy || !isEmpty(to) {
		return nil
	}
	read, write := io.Pipe()
	go func() {
		write.CloseWithError(Within(root, nil, func() error {
			if info, err := os.Stat(p.Destination); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
				return tar.NewWriter(write).Close()
			}
			return archive.Pack(write, p.Destination+"/.", ".", change) // what a link leads to
		}))
	}()
	err := populate.From(to, read)
	read.CloseWithError(err)
	if err != nil {
		return fmt.Errorf("cannot copy the image's %s to the volume %s: %w", p.Destination, p.Name, err)
	}
	return nil
}

// lockToFill locks a directory, which two volumes may share.
func (e *Engine) lockToFill(dir string) (unlock func()) {
	var info unix.Stat_t
	_ = unix.Stat(dir, &info) // or nothing is copied there
	key, done := [2]uint64{info.Dev, info.Ino}, make(chan struct{})
	for {
		holder, isHeld := e.filling.LoadOrStore(key, done)
		if !isHeld {
			return func() {
				e.filling.Delete(key)
				close(done)
			}
		}
		<-holder.(chan struct{})
	}
}

func isEmpty(dir string) bool {
	file, err := os.Open(dir + "/") // the slash refuses a FIFO, which would block
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	_, err = file.Readdirnames(1)
	return errors.Is(err, io.EOF)
}
