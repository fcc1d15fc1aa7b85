package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file loads the dump of a server that the node has recognised. The snapshot's other files come first. The server
// then starts on them in a second instance, with an empty data directory, and loads the dump as that is downloaded.

const (
	// extrasSuffix makes the name of the directory that takeExtras returns.
	extrasSuffix = ".extras"
	// maxGaps is how many of the errors in a salvaged dump are listed.
	maxGaps = 100
)

// loadSaved returns the setup's arrivals that have got data.
func (r *serverRestore) loadSaved(ctx context.Context, w policy.Way) ([]staging.Arrival, error) {
	dump, err := r.repo.DumpOf(ctx, r.snapshot)
	if err != nil {
		return nil, err
	}
	extras, err := r.downloadBesideDump(ctx)
	if err != nil {
		return nil, err
	}
	l := database.Loading{Description: r.server.Description, Extras: extras, IsCopy: r.restorer.isForeign}
	l.Dump = r.dumpSender(dump)
	gaps := 0
	if w == policy.BySalvage {
		l.OnGap = func(message string) {
			gaps++
			if gaps <= maxGaps {
				r.op.Notef("warning: service %s: not loaded: %.300s", r.repo.Service.Name, message)
			}
		}
	}
	r.op.Notef("loading the dump into a new instance of %s, which has no network", r.repo.Service.Name)
	loaded, now, err := r.restorer.loadServer(ctx, r.setup, l)
	defer loaded.remove(ctx)
	if gaps > maxGaps {
		r.op.Notef("warning: service %s: the load has printed %d further lines of errors", r.repo.Service.Name, gaps-maxGaps)
	}
	if err == nil {
		err = r.compare(now)
	}
	if err != nil {
		return nil, err
	}
	return loaded.handOverServer(ctx, now)
}

func (r *serverRestore) sendDump(ctx context.Context, to io.Writer) error {
	dump, err := r.repo.DumpOf(ctx, r.snapshot)
	if err != nil {
		return err
	}
	return r.dumpSender(dump)(ctx, to)
}

func (r *serverRestore) dumpSender(dump transfer.Snapshot) func(context.Context, io.Writer) error {
	return func(ctx context.Context, to io.Writer) error {
		return r.repo.Run(ctx, repository.Run{Args: []string{"dump", "--no-lock", dump.ID, transfer.DumpPath}, Stdout: to})
	}
}

// downloadBesideDump stages the files that the dump does not stand for, and returns the result of takeExtras.
// It leaves the server's own files in the repository, where they may be what is damaged.
func (r *serverRestore) downloadBesideDump(ctx context.Context) (extras string, err error) {
	const mostEntries = 5000 // as arguments of restic. The load ignores further entries
	name := transfer.FilesPath + locate.StagedName(r.server.Target)
	dir, _ := spec.Below(r.server.Target, r.server.Dir)
	entries := r.server.Entries[:min(len(r.server.Entries), mostEntries)]
	without := lists.Map(entries, func(entry string) string { return path.Join(name, dir, entry) })
	fetch := func(to string) error { return r.repo.Download(ctx, r.snapshot, name, to, without...) }
	for _, a := range r.setup.arrivals {
		if a.Target == r.server.Target && !a.IsEmpty {
			err = fetch(a.Staged)
		} else {
			err = r.restorer.downloadAll(ctx, r.snapshot, []staging.Arrival{a})
		}
		if err != nil {
			return "", err
		}
	}
	return r.restorer.takeExtras(r.server, r.setup.arrivals, fetch)
}

// takeExtras empties the server's data directory in the staged files, and returns a directory with what it had. If no
// arrival has those files, fetch writes them to a name.
func (r *restorer) takeExtras(server SavedServer, arrivals []staging.Arrival, fetch func(to string) error) (extras string, err error) {
	at := slices.IndexFunc(arrivals, func(a staging.Arrival) bool { return a.Target == server.Target && !a.IsEmpty })
	top := ""
	if at >= 0 {
		top = arrivals[at].Staged
	} else {
		top, err = r.op.Stage(r.op.Local.Path())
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
	extras = top + extrasSuffix
	if err := os.Rename(dir, extras); err != nil {
		return "", err
	}
	if err := staging.MakeLike(dir, extras); err != nil {
		return "", err
	}
	if at < 0 && observe.HasContent(top, nil) {
		return "", fmt.Errorf("there are other files than the database's in %s, and the service no longer has that mount", server.Target)
	}
	return extras, nil
}

// loadServer returns the stopped instance, and the server that it had. The caller removes the instance, also after an error.
func (r *restorer) loadServer(ctx context.Context, u setup, l database.Loading) (*instance, database.Description, error) {
	u.hasData, u.isServer, u.skipsInit = true, true, !l.NeedsInitScripts
	l.Notef = r.op.Notef
	if !u.isTrial && r.loadTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, r.loadTimeout, fmt.Errorf("the load has not ended, and %w; --load-timeout gives it longer", operation.TimedOut(r.loadTimeout)))
		defer cancel()
	}
	var now database.Description
	i, err := r.startInstance(ctx, u)
	if err == nil {
		now, err = database.Load(ctx, r.op.Boxd(), i.container.ID, l)
		if err != nil {
			err = i.explain(ctx, unloaded{operation.OrCause(ctx, err)})
		}
	}
	if err != nil && i.withheld != "" && !errors.Is(err, restic.ErrDamaged) && ctx.Err() == nil {
		err = Hindrance("its dump does not load without " + i.withheld)
	}
	if err == nil && !u.isTrial {
		i.showNewPassword(ctx)
	}
	return i, now, err
}

// showNewPassword passes on the password that an image's entrypoint has invented for root. The instance's log is about to go.
func (i *instance) showNewPassword(ctx context.Context) {
	log, err := i.op.Boxd().ContainerLogs(ctx, i.container.ID, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true})
	if err != nil {
		i.op.Notef("warning: cannot look for a new password in the log of %s: %v", i.repo.Service.Name, err)
		return
	}
	defer func() { _ = log.Close() }() // it was only read
	shown := &pipes.Lines{Each: func(line string) {
		if strings.Contains(line, "GENERATED ROOT PASSWORD") {
			i.op.Notef("%s | %s", i.repo.Service.Name, line)
		}
	}}
	_, _ = stdcopy.StdCopy(shown, shown, log) // the data is restored in any case
}

// handOverServer stages the data directory if the instance has made that elsewhere. It returns the arrivals that have data.
func (i *instance) handOverServer(ctx context.Context, now database.Description) (filled []staging.Arrival, err error) {
	target := spec.Innermost(slices.Values(i.container.Targets), now.Dir)
	if !slices.ContainsFunc(i.setup.arrivals, func(a staging.Arrival) bool { return a.Target == target }) {
		return nil, fmt.Errorf("%s now keeps its data in %s, which is in none of the volumes that are restored", now.Engine, now.Dir)
	}
	for _, a := range i.setup.arrivals {
		a.Prevails = a.Target == target
		if a.IsEmpty && a.Prevails {
			err = staging.Relocate(ctx, i.sourceOf(target), a.Staged)
		}
		if !a.IsEmpty || a.Prevails {
			filled = append(filled, a)
		}
	}
	return filled, err
}
