package restore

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
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A dump is loaded into a second instance of its service, which has empty volumes and no network. No client sees
// a half-loaded database, and a dump that fails to load replaces nothing. That instance's files are then the data.

// loadDump returns the stopped instance, which the caller removes, and the targets that the load has written to.
//
// A dump of one database may need the roles that init scripts create, or may collide with their tables. So if one way
// fails, it tries the other. A dump of a whole server has everything, and first goes without the init scripts.
func (r *restorer) loadDump(ctx context.Context, s transfer.Snapshot, dir string, u setup) (*instance, []string, error) {
	dump := filepath.Join(dir, transfer.DumpPath)
	if err := r.repo.Download(ctx, s, transfer.DumpPath, dump); err != nil {
		return nil, nil, err
	}
	r.op.Notef("loading the dump into a new instance of %s, which has no network", r.repo.Service.Name)
	u.skipsInit = mentions(r.repo.Settings.Dump, "pg_dumpall") || mentions(r.repo.Settings.Dump, "--all-databases")
	var failure error
	losesRoles := false
	for {
		i, err := r.startInstance(ctx, u)
		if err != nil && i.withheld != "" {
			err = Hindrance("the service does not start without " + i.withheld)
		}
		var written []string
		if err == nil {
			written, err = i.load(ctx, dump, u.arrivals)
		}
		if err == nil && losesRoles {
			err = r.unlessAccepted(errRolesOfInit)
			failure = err
		}
		if err == nil && failure != nil && u.skipsInit {
			r.op.Notef("warning: the dump of %s loads only without its init scripts, so a restore lacks what they create outside the dump", r.repo.Service.Name)
		}
		if err == nil {
			return i, written, nil
		}
		hasOtherWay := failure == nil && ctx.Err() == nil && !errors.Is(err, operation.ErrStopped) && i.takesInitScripts(ctx)
		losesRoles = hasOtherWay && !u.skipsInit && i.initCreatesRoles(ctx)
		i.remove(ctx)
		failure = cmp.Or(failure, err)
		if !hasOtherWay && u.isTrial && hasInitScriptsOfNode(r.repo.Service) {
			return nil, nil, Hindrance("its dump does not load without the init scripts in a directory of the node")
		}
		if !hasOtherWay {
			return nil, nil, failure
		}
		u.skipsInit = !u.skipsInit
		r.op.Notef("trying again %s the scripts in %s", map[bool]string{false: "with", true: "without"}[u.skipsInit], initScripts)
	}
}

func hasInitScriptsOfNode(s project.Service) bool {
	return slices.ContainsFunc(s.VolumeEntries(), func(e spec.VolumeEntry) bool {
		return e.ReadOnly && path.IsAbs(e.Source) && spec.IsBelow(initScripts, path.Clean(e.Target))
	})
}

func (i *instance) takesInitScripts(ctx context.Context) bool {
	return slices.ContainsFunc(i.containers(ctx), func(c *state.Container) bool {
		_, err := i.op.Boxd().ContainerStatPath(ctx, c.ID, client.ContainerStatPathOptions{Path: initScripts})
		return err == nil
	})
}

// awaitEntrypoint is for the images of databases. Their entrypoint sets up an empty volume with a temporary server,
// which passes many a health check, and only then replaces itself with the real server.
func (i *instance) awaitEntrypoint(ctx context.Context) error {
	if !i.takesInitScripts(ctx) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, operation.StartPatience)
	defer cancel()
	_ = engine.Await(limited, func() (bool, error) { // another image may keep its entrypoint, and the load shows whether it is ready
		top, err := i.op.Boxd().ContainerTop(limited, i.container.ID, client.ContainerTopOptions{})
		if err != nil || slices.ContainsFunc(top.Processes, isEntrypoint) {
			return false, err
		}
		return i.project.Probe(limited, i.container)
	})
	return ctx.Err()
}

// isEntrypoint takes a row of ps.
func isEntrypoint(columns []string) bool {
	words := strings.Fields(columns[len(columns)-1])
	return len(words) > 1 && path.Base(words[1]) == "docker-entrypoint.sh"
}

func (i *instance) load(ctx context.Context, dump string, arrivals []staging.Arrival) (written []string, err error) {
	if err := i.awaitEntrypoint(ctx); err != nil {
		return nil, err
	}
	file, err := os.Open(dump)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	before := map[string]string{}
	for _, a := range arrivals {
		before[a.Target] = observe.Stamp(i.sourceOf(a.Target))
	}
	if err := i.runRestore(ctx, file); err != nil {
		return nil, i.blame(ctx, unloaded{err})
	}
	if err := i.stop(ctx); err != nil {
		return nil, i.blame(ctx, err)
	}
	for target, stamp := range before {
		if source := i.sourceOf(target); source != "" && (stamp == "" || stamp != observe.Stamp(source)) {
			written = append(written, target)
		}
	}
	if len(written) == 0 {
		return nil, errors.New("the restore command has written to no volume or directory")
	}
	return written, nil
}

// runRestore gives the command an hour, and another for each GiB. A trial has the limit of its backup instead.
func (i *instance) runRestore(ctx context.Context, dump *os.File) error {
	info, err := dump.Stat()
	if err != nil {
		return err
	}
	if !i.setup.isTrial {
		timeout := cmp.Or(i.restorer.loadTimeout, time.Duration(1+info.Size()>>30)*time.Hour)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the restore command has not ended, and %w; --load-timeout gives it longer", operation.TimedOut(timeout)))
		defer cancel()
	}
	var found gap
	watch := func(line string) {
		found = cmp.Or(found, gapOfPsql(i.repo.Settings.Dump, i.repo.Settings.Restore, line))
	}
	err = i.op.Exec(ctx, i.container.ID, operation.Execution{Name: "restore", Words: i.repo.Settings.Restore, Stdin: dump, Stdout: io.Discard, Watch: watch})
	if err != nil || found == "" {
		return operation.OrCause(ctx, err)
	}
	return i.restorer.unlessAccepted(found)
}

// sourceOf returns "" for a target at which the instance has no files of the node.
func (i *instance) sourceOf(target string) string {
	return lists.First(i.container.Mounts, func(m spec.MountedPlace) bool { return m.Target == target }).Source
}
