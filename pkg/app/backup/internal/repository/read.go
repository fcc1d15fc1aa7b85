package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// ReadDefinition returns what a snapshot records of its project. A restore and a trial both read it this way,
// so it fails for whatever a restore could not take.
func (r *Repository) ReadDefinition(ctx context.Context, id string) (d *transfer.Definition, err error) {
	err = r.ReadFrom(ctx, id, transfer.DefinitionPath, func(content io.Reader) (invalid error) {
		d, invalid = transfer.ReadDefinition(content, r.Service.Name)
		return invalid
	})
	return d, err
}

// ReadFrom passes on a file of a snapshot, or a directory as a tar archive. The options are for restic.
func (r *Repository) ReadFrom(ctx context.Context, id, name string, read func(io.Reader) error, options ...string) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output, stdout := io.Pipe()
	result := make(chan error, 1)
	go func() {
		// It takes no lock, so that a dead node's lock is not in the way.
		result <- r.Run(ctx, Run{Args: append([]string{"dump", id, name, "--json", "--quiet", "--no-lock"}, options...), Stdout: stdout})
		_ = stdout.Close() // it never fails
	}()
	invalid := read(output)
	if invalid != nil {
		giveUp(invalid) // if the output has ended early, restic has already returned the reason
	}
	_, _ = io.Copy(io.Discard, output) // restic would block on its output
	return cmp.Or(<-result, invalid)
}

// CheckWhole notices that `restic repair snapshots` has cut lost data out of a snapshot, which keeps its summary.
// What is left may be all that there is, so the operator can still ask for it by name.
func (r *Repository) CheckWhole(ctx context.Context, s transfer.Snapshot, isNamed bool) error {
	isAsInTrial := s.Tree != "" && s.Tag(transfer.TreeTag) != "" && s.HasPassed()
	if s.Original == "" || isAsInTrial { // its content was never rewritten
		return nil
	}
	lost := s.Summary.Bytes
	err := r.Run(ctx, Run{Args: []string{"ls", "--long", "--quiet", "--no-lock", s.ID}, Stdout: &pipes.Lines{Each: func(line string) {
		var mode, user, group string
		var bytes int64
		_, _ = fmt.Sscan(line, &mode, &user, &group, &bytes) // any other line counts for nothing
		lost -= bytes
	}}})
	if err != nil || lost <= 0 {
		return err
	}
	text := fmt.Sprintf("the snapshot %.8s has lost %s in a repair of its repository, so files are missing or cut short", s.ID, size.Human(uint64(lost)))
	if !isNamed {
		return fmt.Errorf("%s; choose another with --snapshot, or name this one to get what is left", text)
	}
	r.Op.Notef("warning: %s", text)
	return nil
}

// Download writes one path of a snapshot to a name that does not exist. It leaves out some paths below that path.
func (r *Repository) Download(ctx context.Context, s transfer.Snapshot, name, to string, without ...string) error {
	const target = "/restore"
	dir, err := os.MkdirTemp(filepath.Dir(to), "restic") // restic gives it the mode that /backup had
	if err != nil {
		return err
	}
	selection := []string{"--include", name}
	if len(without) > 0 { // restic takes only one of the two options
		others := slices.Concat(state.Without(s.Paths, func(top string) bool { return top == name }), without)
		selection = lists.FlatMap(others, func(other string) []string { return []string{"--exclude", literalPattern.Replace(other)} })
	}
	one := Run{Args: slices.Concat([]string{"restore", s.ID, "--no-lock", "--target", target}, selection, []string{"--sparse"})}
	one.Mounts = []mount.Mount{operation.Bind(dir, path.Join(target, path.Dir(name)), false)}
	err = r.Run(ctx, one)
	if errors.Is(err, restic.UnknownFlag) { // before version 0.15
		one.Args = one.Args[:len(one.Args)-1]
		err = r.Run(ctx, one)
	}
	if err != nil {
		return err
	}
	return os.Rename(filepath.Join(dir, path.Base(name)), to)
}

// literalPattern makes restic take a path for itself.
var literalPattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

// DumpOf returns the snapshot that has the dump of another.
func (r *Repository) DumpOf(ctx context.Context, s transfer.Snapshot) (transfer.Snapshot, error) {
	all, err := Decode[[]transfer.Snapshot](ctx, r, Run{Args: []string{"snapshots", "--tag", transfer.DumpTag + s.Tag(transfer.DumpTag)}})
	if err != nil {
		return s, err
	}
	if dump, found := lists.Find(transfer.WithoutOriginals(all), func(s transfer.Snapshot) bool { return s.Tag(transfer.DumpOfTag) != "" }); found {
		return dump, r.CheckWhole(ctx, dump, false)
	}
	return s, fmt.Errorf("the repository no longer has the dump of the snapshot %.8s; choose another with --snapshot", s.ID)
}
