package data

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

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A dump is loaded into a second instance of its service, which has empty volumes and no network. No client sees
// a half-loaded database, and a dump that fails to load replaces nothing. That instance's files are then the data.

// loadDump returns the stopped instance, which the caller removes, and the targets that the load has written to.
//
// A dump of one database may need the roles that init scripts create, or may collide with their tables. So if one way
// fails, it tries the other. A dump of a whole server has everything, and first goes without the init scripts.
func (r *repository) loadDump(ctx context.Context, s transfer.Snapshot, dir string, u setup) (*instance, []string, error) {
	dump := filepath.Join(dir, transfer.DumpPath)
	if err := r.download(ctx, s, transfer.DumpPath, dump); err != nil {
		return nil, nil, err
	}
	r.notef("loading the dump into a new instance of %s, which has no network", r.service.Name)
	u.skipsInit = mentions(r.Dump, "pg_dumpall") || mentions(r.Dump, "--all-databases")
	var failure error
	losesRoles := false
	for {
		i, err := r.startInstance(ctx, u)
		if err != nil && i.withheld != "" {
			err = hindrance("the service does not start without " + i.withheld)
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
			r.notef("warning: the dump of %s loads only without its init scripts, so a restore lacks what they create outside the dump", r.service.Name)
		}
		if err == nil {
			return i, written, nil
		}
		hasOtherWay := failure == nil && ctx.Err() == nil && !errors.Is(err, errStopped) && i.takesInitScripts(ctx)
		losesRoles = hasOtherWay && !u.skipsInit && i.initCreatesRoles(ctx)
		i.remove(ctx)
		failure = cmp.Or(failure, err)
		if !hasOtherWay && u.isTrial && hasInitScriptsOfNode(r.service) {
			return nil, nil, hindrance("its dump does not load without the init scripts in a directory of the node")
		}
		if !hasOtherWay {
			return nil, nil, failure
		}
		u.skipsInit = !u.skipsInit
		r.notef("trying again %s the scripts in %s", map[bool]string{false: "with", true: "without"}[u.skipsInit], initScripts)
	}
}

func hasInitScriptsOfNode(s project.Service) bool {
	return slices.ContainsFunc(s.VolumeEntries(), func(e spec.VolumeEntry) bool {
		return e.ReadOnly && path.IsAbs(e.Source) && spec.IsBelow(initScripts, path.Clean(e.Target))
	})
}

func (i *instance) takesInitScripts(ctx context.Context) bool {
	return slices.ContainsFunc(i.containers(ctx), func(c *state.Container) bool {
		_, err := i.Docker.Client().ContainerStatPath(ctx, c.ID, client.ContainerStatPathOptions{Path: initScripts})
		return err == nil
	})
}

// awaitEntrypoint is for the images of databases. Their entrypoint sets up an empty volume with a temporary server,
// which passes many a health check, and only then replaces itself with the real server.
func (i *instance) awaitEntrypoint(ctx context.Context) error {
	if !i.takesInitScripts(ctx) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	_ = engine.Await(limited, func() (bool, error) { // another image may keep its entrypoint, and the load shows whether it is ready
		top, err := i.Docker.Client().ContainerTop(limited, i.container.ID, client.ContainerTopOptions{})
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

func (i *instance) load(ctx context.Context, dump string, arrivals []arrival) (written []string, err error) {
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
		return nil, i.blame(ctx, err)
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
	if !i.isTrial {
		timeout := cmp.Or(i.loadTimeout, time.Duration(1+info.Size()>>30)*time.Hour)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the restore command has not ended, and %w; --load-timeout gives it longer", timedOut(timeout)))
		defer cancel()
	}
	var found gap
	watch := func(line string) { found = cmp.Or(found, gapOfPsql(i.Dump, i.Restore, line)) }
	err = i.exec(ctx, i.container.ID, execution{name: "restore", words: i.Restore, stdin: dump, stdout: io.Discard, watch: watch})
	if err != nil || found == "" {
		return orCause(ctx, err)
	}
	return i.unlessAccepted(found)
}

// sourceOf returns "" for a target at which the instance has no files of the node.
func (i *instance) sourceOf(target string) string {
	for _, m := range i.container.Mounts {
		if m.Target == target {
			return m.Source
		}
	}
	return ""
}
