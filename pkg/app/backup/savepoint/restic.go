package savepoint

import (
	"context"
	"errors"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A source is the snapshot of a baseline, with all that restic needs to reach it. So a rollback needs no other node.
type source struct {
	Service  string
	Settings project.Backup
	Image    project.Image
	Hidden   []string
	// Point finds the snapshot, whose ID changes with its tags. Path is where it has the place.
	Point, Path string
	Time        time.Time
}

type resticClient struct{ op *operation.Operation }

func (c resticClient) download(ctx context.Context, from source, names []string, to string) error {
	const target = "/restore"
	mounts := []mount.Mount{operation.Bind(filepath.Dir(to), path.Join(target, path.Dir(from.Path)), false)}
	return c.use(ctx, from, func(ctx context.Context, r *repository.Repository) error {
		return restore(c.op.Local.Group, from, names, target, func(args []string) error {
			return r.Run(ctx, repository.Run{Args: args, Mounts: mounts})
		})
	})
}

func (c resticClient) dump(ctx context.Context, from source, name string, read func(io.Reader) error) error {
	return c.use(ctx, from, func(ctx context.Context, r *repository.Repository) error {
		return r.ReadFrom(ctx, "latest", path.Join(from.Path, name), read, from.selection(c.op.Local.Group)...)
	})
}

// use tells the status why restic makes no progress. It gives up the first time, because a deploy is waiting for the result.
// The node's next attempts wait for as long as restic does.
func (c resticClient) use(ctx context.Context, from source, work func(context.Context, *repository.Repository) error) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	service := project.Service{Name: from.Service, Images: []project.Image{from.Image}, Hidden: from.Hidden}
	r := &repository.Repository{Op: c.op, Settings: &from.Settings, Service: service, IsOfTurn: true}
	isFirst := entrance.WhyStuck(c.op.Local) == ""
	r.OnIdle = func(cause string) {
		if cause != "" {
			cause = "the destination of the backups is unreachable: " + r.Redact(cause)
		}
		if err := entrance.SetStuck(c.op.Local, cause); err != nil {
			c.op.Notef("%v", err)
		}
		if cause != "" && isFirst {
			giveUp(errors.New(cause))
		}
	}
	if err := work(ctx, r); err != nil {
		return operation.OrCause(ctx, errors.New(r.Redact(err.Error())))
	}
	return nil
}

// selection returns the options with which the source's snapshot is the latest.
func (from source) selection(group string) []string {
	return []string{"--host", group, "--tag", from.Service + "," + transfer.PointTag + from.Point}
}

// restore takes a function that runs restic. A version before 0.17 also downloads the files that have placeholders, and
// one before 0.15 writes no holes.
func restore(group string, from source, names []string, target string, run func(args []string) error) (err error) {
	args := slices.Concat([]string{"restore", "latest", "--no-lock", "--target", target}, from.selection(group))
	for _, name := range names {
		args = append(args, "--include", patternFor(path.Join(from.Path, name)))
	}
	for _, options := range [][]string{{"--sparse", "--overwrite=if-newer"}, {"--sparse"}, nil} {
		err = run(slices.Concat(args, options))
		if !errors.Is(err, restic.UnknownFlag) {
			break
		}
	}
	return err
}

// patternFor has a wildcard for all that restic or the engine's API would not take literally. It may match other names too.
func patternFor(name string) string {
	var pattern strings.Builder
	for _, r := range name {
		isLiteral := r != unicode.ReplacementChar && unicode.IsPrint(r) && !strings.ContainsRune(`\*?[`, r)
		switch {
		case isLiteral:
			pattern.WriteRune(r)
		case !strings.HasSuffix(pattern.String(), "*"): // two would match across directories
			pattern.WriteByte('*')
		}
	}
	return pattern.String()
}
