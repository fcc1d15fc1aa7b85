package cp

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/tarcopy"
	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// An upload of `appctl cp` is FIRST received as a whole, so an interrupted upload changes nothing, and a slow upload holds no lock.
// It is then written while no move, backup, restore or deploy is under way, and only if the service is still this node's.

// quorumPatience is how long an upload waits for the store.
const quorumPatience = 15 * time.Second

// A spool is an archive that was received and checked. Its root is ".".
type spool struct {
	*os.File
	bytes int64
	isDir bool
}

func (c *copying) upload(ctx context.Context, in io.Reader) error {
	file, err := os.CreateTemp(c.op.Local.Path(), ".upload")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it has no name
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	s := &spool{File: file, isDir: true}
	if err := c.receive(in, s); err != nil {
		return fmt.Errorf("cannot receive the files, so nothing has changed: %w", err)
	}
	if err := c.exclude(ctx); err != nil {
		return err
	}
	return c.op.InTurn(ctx, func() error { return c.store(ctx, s) })
}

func (c *copying) receive(in io.Reader, s *spool) error {
	if c.request.IsStream { // it may be compressed
		plain, _, err := archive.Open(in)
		if err != nil {
			return err
		}
		defer func() { _ = plain.Close() }() // it was only read
		in = plain
	}
	out := &pipes.CountingWriter{Writer: diskspace.SparingWriter{Writer: s.File, Dir: c.op.Local.Path()}}
	err := tarcopy.Write(out, tarcopy.Content, func(visit tarcopy.Visitor) error {
		return tarcopy.Each(in, c.request.Name, func(h *tar.Header, content io.Reader) error {
			s.isDir = s.isDir && (h.Name != "." || h.Typeflag == tar.TypeDir)
			return visit(h, content)
		})
	})
	s.bytes = out.Bytes
	return err
}

// store writes to all containers of the service on this node, as Compose does. It has project.TurnLock.
func (c *copying) store(ctx context.Context, s *spool) error {
	if c.op.Host().IsOnTrial() || entrance.IsClosed(c.op.Local) { // a revert would drop the container, or the restored data
		return operation.ErrOnTrial
	}
	if err := c.checkOwnership(ctx); err != nil {
		return err
	}
	all, err := c.holders(ctx)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		h, err := c.temporaryHolder(ctx)
		if err != nil {
			return err
		}
		all = []holder{h}
	}
	for _, h := range all {
		if err := c.storeIn(context.WithoutCancel(ctx), h, s); err != nil { // to give up now would leave half a file
			return err
		}
	}
	return nil
}

func (c *copying) checkOwnership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quorumPatience)
	defer cancel()
	err := schedule.WithTask(c.op.Node, c.request.Group, c.request.Service, func(t *schedule.Task) error {
		_, err := t.Definition(ctx)
		return err
	})
	if errors.Is(err, decide.ErrNotAssigned) {
		return fmt.Errorf("service %s has left this node, so nothing was copied; repeat the command", c.request.Service)
	}
	if err != nil {
		return fmt.Errorf("cannot ask a quorum whether this node still has service %s, so nothing was copied: %w", c.request.Service, err)
	}
	return nil
}

func (c *copying) storeIn(ctx context.Context, h holder, s *spool) error {
	dir, name, err := c.place(ctx, h, s)
	if err != nil {
		return err
	}
	final := path.Join(dir, name)
	over, err := h.mountOver(final)
	if err != nil {
		return err
	}
	if h.isTemporary && !h.keeps(over) {
		return fmt.Errorf("service %s has no container, and none of its volumes has %s; start it first", c.request.Service, final)
	}
	disk := cmp.Or(over.Source, c.op.Local.Path())
	if info, err := os.Stat(disk); err != nil || !info.IsDir() { // boxd mounts such a volume only while it is used
		disk = c.op.Local.Path()
	}
	if err := diskspace.Require(map[string]int64{disk: s.bytes}); err != nil {
		return err
	}
	if over.Destination == final && s.isDir { // boxd asks whether the directory is writable, and the directory above may not be
		dir, name = final, tarcopy.Content
	}
	options := client.CopyToContainerOptions{DestinationPath: dir, CopyUIDGID: c.request.Chown && h.Config.User != ""}
	err = tarcopy.Pipe(func(to io.Writer) error { return s.writeAs(to, name) }, func(from io.Reader) error {
		options.Content = io.NopCloser(from)
		_, err := c.op.Boxd().CopyToContainer(ctx, h.ID, options)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", final, err)
	}
	if err := atomicfile.SyncAll(disk); err != nil {
		return err
	}
	if over.Destination == "" {
		c.op.Notef("copied to %s in %s; that is in no volume, so it is lost when the container is replaced", final, strings.TrimPrefix(h.Name, "/"))
		return nil
	}
	c.op.Notef("copied to %s:%s", c.request.Service, final)
	return nil
}

// place returns the directory that the upload's root goes into, and its name there.
func (c *copying) place(ctx context.Context, h holder, s *spool) (dir, name string, err error) {
	var target tarcopy.Target
	target.Path, err = c.resolve(ctx, h, c.request.Path)
	if err != nil {
		return "", "", err
	}
	found, err := c.op.Boxd().ContainerStatPath(ctx, h.ID, client.ContainerStatPathOptions{Path: target.Path})
	if err != nil && !errdefs.IsNotFound(err) {
		return "", "", err
	}
	target.Exists, target.IsDir = err == nil, found.Stat.Mode.IsDir()
	if c.request.IsStream && !target.IsDir {
		return "", "", fmt.Errorf("a tar archive goes into a directory, and service %s has none at %s", c.request.Service, c.request.Path)
	}
	dir, name, err = target.Place(c.request.Name, s.isDir)
	if err != nil {
		return "", "", err
	}
	dir, err = c.resolve(ctx, h, path.Clean(dir))
	return dir, name, err
}

// keeps reports whether a mount outlasts a temporary container, which takes the volumes with it that boxd has made for it.
func (h holder) keeps(over container.MountPoint) bool {
	isNamed := slices.ContainsFunc(h.HostConfig.Binds, func(bind string) bool { return strings.HasPrefix(bind, over.Name+":") }) ||
		slices.ContainsFunc(h.HostConfig.Mounts, func(m mount.Mount) bool { return m.Source == over.Name })
	return over.Type == mount.TypeBind || over.Type == mount.TypeVolume && isNamed
}

// writeAs leaves out a root that is the existing directory, which keeps its owner and its mode.
func (s *spool) writeAs(to io.Writer, name string) error {
	return tarcopy.Write(to, name, func(visit tarcopy.Visitor) error {
		return tarcopy.Each(io.NewSectionReader(s, 0, s.bytes), tarcopy.Content, func(h *tar.Header, content io.Reader) error {
			if h.Name == "." && name == tarcopy.Content {
				return nil
			}
			return visit(h, content)
		})
	})
}
