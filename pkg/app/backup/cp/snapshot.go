package cp

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/tarcopy"
)

// This file streams files out of a snapshot, for `appctl cp`. It takes no lock, and writes nothing but restic's cache.

// A savedDirectory is the output of `restic cat tree`.
type savedDirectory struct{ Nodes []savedFile }

type savedFile struct {
	Name       string // with the escapes of a Go string
	Type       string
	Mode       fs.FileMode
	Mtime      time.Time
	UID, GID   int
	Size       int64
	LinkTarget string
}

func (c *copying) downloadSaved(ctx context.Context, t *schedule.Task, out io.Writer) error {
	asking, cancel := context.WithTimeout(ctx, operation.StartPatience)
	defer cancel()
	r, err := t.Repository(asking, c.op, transfer.Backup{})
	if r == nil {
		return err
	}
	if err == nil {
		err = tarcopy.Write(out, tarcopy.RootOf(c.request.Path), func(visit tarcopy.Visitor) error { return c.visitSnapshot(ctx, r, visit) })
	}
	if err != nil {
		return errors.New(r.Redact(err.Error()))
	}
	return nil
}

func (c *copying) visitSnapshot(ctx context.Context, r *repository.Repository, visit tarcopy.Visitor) error {
	s, err := c.chooseSnapshot(ctx, r)
	if err != nil {
		return err
	}
	c.op.Notef("reading the snapshot %.8s of %s", s.ID, runs.Format(s.Time))
	if s.Tag(transfer.StateTag) == transfer.Partial {
		c.op.Notef("warning: that snapshot lacks a volume or a directory")
	}
	if err := r.CheckWhole(ctx, s, c.request.Snapshot != latest); err != nil {
		return err
	}
	if !c.request.Dump {
		return c.visitMounts(ctx, r, s, visit)
	}
	if !s.HasDump() {
		return fmt.Errorf("the snapshot has no dump, but the files in %s", strings.Join(s.Targets(), ", "))
	}
	if s.Tag(transfer.DumpTag) != "" {
		s, err = r.DumpOf(ctx, s)
		if err != nil {
			return err
		}
	}
	return visitSaved(ctx, r, s, transfer.DumpPath, func(h *tar.Header, content io.Reader) error {
		h.Mode = 0o600
		return visit(h, content)
	})
}

const latest = "latest"

// chooseSnapshot takes only the service's own, because other groups may share its repository.
func (c *copying) chooseSnapshot(ctx context.Context, r *repository.Repository) (transfer.Snapshot, error) {
	all, err := r.Snapshots(ctx)
	if err != nil {
		return transfer.Snapshot{}, err
	}
	q := backupset.Query{Sources: []backupset.Source{{Owner: r.Owner, Listing: all}}, NeedsDump: c.request.Dump}
	if c.request.Snapshot != latest {
		q.Named = []string{c.request.Snapshot}
	}
	choice, err := backupset.Choose(q)
	if doubt, isInDoubt := errors.AsType[*backupset.Doubt](err); isInDoubt {
		return transfer.Snapshot{}, fmt.Errorf("%w; %s", err, doubt.Advice("--snapshot"))
	}
	if errors.Is(err, backupset.ErrUnknown) || err == nil && choice.Picks[0].ID == "" {
		const format = "service %s has no complete snapshot %q; 'appctl snapshots -p %s %[1]s' lists them"
		return transfer.Snapshot{}, fmt.Errorf(format, c.request.Service, c.request.Snapshot, c.request.Group)
	}
	if err != nil {
		return transfer.Snapshot{}, err
	}
	for _, note := range choice.Notes {
		c.op.Notef("%s", note)
	}
	return choice.Picks[0].Snapshot, nil
}

// visitMounts puts the mounts together as the service saw them: the mount that has the path, and the mounts below the path.
func (c *copying) visitMounts(ctx context.Context, r *repository.Repository, s transfer.Snapshot, visit tarcopy.Visitor) error {
	wanted, targets := path.Clean(c.request.Path), s.Targets()
	over := spec.Innermost(slices.Values(targets), wanted)
	inner := state.Without(targets, func(target string) bool { return target == over || !spec.IsBelow(wanted, target) })
	if s.HasDump() && s.Tag(transfer.ServerTag) == "" {
		c.op.Notef("the snapshot has the database as a dump, and not as files; --dump copies that")
	}
	if over == "" && len(inner) == 0 {
		const format = "%s is in none of the snapshot's volumes, %q; give the whole path or, for a shared volume, try the other service"
		return fmt.Errorf(format, wanted, targets)
	}
	if over != "" {
		rest, _ := spec.Below(over, wanted)
		err := visitSaved(ctx, r, s, path.Join(transfer.FilesPath+locate.StagedName(over), rest), visit)
		if errors.Is(err, errNotSaved) {
			return fmt.Errorf("the snapshot has no %s", wanted)
		}
		if err != nil {
			return err
		}
	}
	for _, target := range inner {
		rest, _ := spec.Below(wanted, target)
		if err := visitSaved(ctx, r, s, transfer.FilesPath+locate.StagedName(target), tarcopy.Below(rest, visit)); err != nil {
			return err
		}
	}
	return nil
}

var errNotSaved = errors.New("the snapshot lacks a file")

// visitSaved visits a path of a snapshot. `restic dump` gives only the content of a file or a directory, so its parent has the rest.
func visitSaved(ctx context.Context, r *repository.Repository, s transfer.Snapshot, name string, visit tarcopy.Visitor) error {
	parent, err := repository.Decode[savedDirectory](ctx, r, repository.Run{Args: []string{"cat", "tree", s.ID + ":" + path.Dir(name)}})
	if errors.Is(err, restic.NoSuchPath) {
		return errNotSaved
	}
	if err != nil {
		return err
	}
	at := slices.IndexFunc(parent.Nodes, func(f savedFile) bool { return `"`+f.Name+`"` == strconv.Quote(path.Base(name)) })
	if at < 0 {
		return errNotSaved
	}
	f := parent.Nodes[at]
	h := &tar.Header{Name: ".", Mode: int64(f.Mode.Perm()), ModTime: f.Mtime, Uid: f.UID, Gid: f.GID}
	dump := func(snapshot, file string) func(io.Writer) error {
		return func(to io.Writer) error {
			return r.Run(ctx, repository.Run{Args: []string{"dump", "--quiet", "--no-lock", snapshot, file}, Stdout: to})
		}
	}
	switch f.Type {
	case "file":
		h.Typeflag, h.Size = tar.TypeReg, f.Size
		return tarcopy.Pipe(dump(s.ID, name), func(content io.Reader) error { return visit(h, content) })
	case "symlink":
		h.Typeflag, h.Linkname = tar.TypeSymlink, f.LinkTarget
		return visit(h, strings.NewReader(""))
	case "dir":
		h.Typeflag = tar.TypeDir
		if err := visit(h, strings.NewReader("")); err != nil {
			return err
		}
		return tarcopy.Pipe(dump(s.ID+":"+name, "/"), func(members io.Reader) error { return tarcopy.Each(members, tarcopy.Content, visit) })
	}
	return fmt.Errorf("%s is no regular file, directory or link", path.Base(name))
}
