package savepoint

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/repository"
	"github.com/corebox-os/corebox/pkg/app/transfer"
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
	service := project.Service{Name: from.Service, Images: []project.Image{from.Image}, Hidden: from.Hidden}
	r := &repository.Repository{Op: c.op, Settings: &from.Settings, Service: service, IsOfTurn: true}
	mounts := []mount.Mount{operation.Bind(filepath.Dir(to), path.Join(target, path.Dir(from.Path)), false)}
	args := restoreArgs(c.op.Local.Group, from, names, target)
	err := r.Run(ctx, repository.Run{Args: append(args, "--sparse"), Mounts: mounts})
	if err != nil && strings.Contains(err.Error(), "unknown flag: --sparse") { // before version 0.15
		err = r.Run(ctx, repository.Run{Args: args, Mounts: mounts})
	}
	if err != nil {
		return errors.New(r.Redact(err.Error()))
	}
	return nil
}

func restoreArgs(group string, from source, names []string, target string) []string {
	args := []string{"restore", "latest", "--host", group, "--tag", from.Service + "," + transfer.PointTag + from.Point, "--no-lock", "--target", target}
	for _, name := range names {
		args = append(args, "--include", patternFor(path.Join(from.Path, name)))
	}
	return args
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
