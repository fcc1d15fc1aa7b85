package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/database"
	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file restores a snapshot whose dump the node has chosen. Its files come first. The server then starts on them in a
// second instance, with an empty data directory, and loads the dump as that is downloaded.

// fetchServer stages all that the snapshot has.
func (r *repository) fetchServer(ctx context.Context, facts *state.Facts, s transfer.Snapshot) (filled []arrival, err error) {
	server, err := decode[savedServer](ctx, r, run{args: []string{"dump", s.ID, transfer.DatabasePath}})
	if err != nil {
		return nil, err
	}
	if err := server.Check(); err != nil || !spec.IsBelow(server.Target, server.Dir) {
		return nil, errors.Join(errors.New("the snapshot has a database that this release does not know"), err)
	}
	service, files := facts.Services[0], s
	m, isMounted := service.MountAt(server.Target)
	isMounted = isMounted && service.KeepsDataIn(m)
	if !isMounted { // as for the next major version
		files.Paths = state.Without(s.Paths, func(name string) bool { return name == transfer.FilesPath+stagedName(server.Target) })
	}
	mounts, err := r.mountsIn(service, files)
	if err != nil {
		return nil, err
	}
	withFiles := len(mounts)
	for _, target := range writableDirs(service, true) {
		if !isMounted && !slices.ContainsFunc(mounts, func(m transfer.Mount) bool { return m.Target == target }) {
			mounts = append(mounts, transfer.Mount{Service: service.Name, Target: target})
		}
	}
	arrivals, err := r.expect(ctx, facts, mounts)
	if err != nil {
		return nil, err
	}
	for i := range arrivals {
		arrivals[i].isEmpty = i >= withFiles
	}
	err = r.withInstanceSpace(ctx, roomsFor(arrivals), func(ctx context.Context) (err error) {
		filled, err = r.restoreServer(ctx, s, server, setup{arrivals: arrivals})
		return err
	})
	return filled, err
}

// restoreServer returns those of the setup's arrivals that have got data.
func (r *repository) restoreServer(ctx context.Context, s transfer.Snapshot, server savedServer, u setup) ([]arrival, error) {
	dump, err := r.dumpOf(ctx, s)
	if err != nil {
		return nil, err
	}
	if err := r.downloadAll(ctx, s, u.arrivals); err != nil {
		return nil, err
	}
	extras, err := r.takeExtras(server, u.arrivals, func(to string) error {
		return r.download(ctx, s, transfer.FilesPath+stagedName(server.Target), to)
	})
	if err != nil {
		return nil, err
	}
	r.notef("loading the dump into a new instance of %s, which has no network", r.service.Name)
	loaded, now, err := r.loadServer(ctx, u, database.Loading{Description: server.Description, Extras: extras, IsCopy: r.isForeign, Dump: func(ctx context.Context, to io.Writer) error {
		return r.restic(ctx, run{args: []string{"dump", "--no-lock", dump.ID, transfer.DumpPath}, stdout: to})
	}})
	defer loaded.remove(ctx)
	if err != nil {
		return nil, err
	}
	return loaded.handOverServer(ctx, now)
}

// dumpOf returns the snapshot that has the dump of another.
func (r *repository) dumpOf(ctx context.Context, s transfer.Snapshot) (transfer.Snapshot, error) {
	all, err := decode[[]transfer.Snapshot](ctx, r, run{args: []string{"snapshots", "--tag", transfer.DumpTag + s.Tag(transfer.DumpTag)}})
	if err != nil {
		return s, err
	}
	for _, dump := range transfer.WithoutOriginals(all) {
		if dump.Tag(transfer.DumpOfTag) != "" {
			return dump, r.checkWhole(ctx, dump, false)
		}
	}
	return s, fmt.Errorf("the repository no longer has the dump of the snapshot %.8s; choose another with --snapshot", s.ID)
}

// takeExtras empties the server's data directory in the staged files, and returns a directory with what it had. If no
// arrival has those files, fetch writes them to a name.
func (r *repository) takeExtras(server savedServer, arrivals []arrival, fetch func(to string) error) (extras string, err error) {
	at := slices.IndexFunc(arrivals, func(a arrival) bool { return a.Target == server.Target && !a.isEmpty })
	top := ""
	if at >= 0 {
		top = arrivals[at].staged
	} else {
		top, err = r.stage(r.local.Path())
		top = filepath.Join(top, "files")
		if err == nil {
			err = fetch(top)
		}
	}
	if err != nil {
		return "", err
	}
	rest, _ := spec.Below(server.Target, server.Dir)
	dir := filepath.Join(observe.RealPath(filepath.Dir(top)), filepath.Base(top), rest)
	if observe.RealPath(dir) != dir {
		return "", fmt.Errorf("the data directory %s leads through a symbolic link", server.Dir)
	}
	extras = top + ".extras"
	if err := os.Rename(dir, extras); err != nil {
		return "", err
	}
	if err := makeLike(dir, extras); err != nil {
		return "", err
	}
	if at < 0 && observe.HasContent(top, nil) {
		return "", fmt.Errorf("there are other files than the database's in %s, and the service no longer has that mount", server.Target)
	}
	return extras, nil
}

// loadServer returns the stopped instance, and the server that it had. The caller removes the instance, also after an error.
func (r *repository) loadServer(ctx context.Context, u setup, l database.Loading) (*instance, database.Description, error) {
	u.hasData, u.isServer, u.skipsInit = true, true, !l.NeedsInitScripts
	l.Notef = r.notef
	if !u.isTrial && r.loadTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, r.loadTimeout, fmt.Errorf("the load has not ended, and %w; --load-timeout gives it longer", timedOut(r.loadTimeout)))
		defer cancel()
	}
	var now database.Description
	i, err := r.startInstance(ctx, u)
	if err == nil {
		now, err = database.Load(ctx, r.Docker.Client(), i.container.ID, l)
		err = i.explain(ctx, orCause(ctx, err))
	}
	if err != nil && i.withheld != "" && !errors.Is(err, errDamaged) && ctx.Err() == nil {
		err = hindrance("its dump does not load without " + i.withheld)
	}
	return i, now, err
}

// handOverServer stages the data directory if the instance has made that elsewhere. It returns the arrivals that have data.
func (i *instance) handOverServer(ctx context.Context, now database.Description) (filled []arrival, err error) {
	target := innermost(i.container.Targets, now.Dir)
	if !slices.ContainsFunc(i.arrivals, func(a arrival) bool { return a.Target == target }) {
		return nil, fmt.Errorf("%s now keeps its data in %s, which is in none of the volumes that are restored", now.Engine, now.Dir)
	}
	for _, a := range i.arrivals {
		a.prevails = a.Target == target
		if a.isEmpty && a.prevails {
			err = relocate(ctx, i.sourceOf(target), a.staged)
		}
		if !a.isEmpty || a.prevails {
			filled = append(filled, a)
		}
	}
	return filled, err
}

// innermost returns the target of the mount that has a directory, or "".
func innermost(targets []string, dir string) (found string) {
	for _, target := range targets {
		if spec.IsBelow(target, dir) && len(target) > len(found) {
			found = target
		}
	}
	return found
}
