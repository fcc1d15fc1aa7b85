package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/database"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file restores a snapshot of a server that the node has recognised, from its files or from its dump. A second
// instance shows whether a copy works, and the other copy is tried if it does not. A trial takes the same way.

// A way is a method to get a server's data from a snapshot.
type way int

const (
	byFiles way = iota
	// byFilesIfAccountsFit is byFiles, unless the service's variables name other accounts than the files have.
	byFilesIfAccountsFit
	byDump
	bySalvage // loads all that it can of the dump
)

func (w way) loadsDump() bool { return w == byDump || w == bySalvage }

func (w way) String() string {
	if w.loadsDump() {
		return "its dump"
	}
	return "its files"
}

var errOtherAccounts = errors.New("the service's variables name other accounts or passwords than the files have")

// A serverRestore restores a server from one snapshot.
type serverRestore struct {
	*repository
	snapshot transfer.Snapshot
	server   savedServer
	setup    setup
	hasMount bool // the service still has the mount of the server's files

	used       way
	filesFault error // why the files have not worked
	dumpFault  error
	refilled   []string // the unlogged tables that have got the rows of the dump
}

// isOfServer reports whether a snapshot takes a serverRestore.
func isOfServer(s transfer.Snapshot) bool {
	return s.Tag(transfer.DumpTag) != "" || s.Tag(transfer.ServerTag) != ""
}

func (r *repository) readServer(ctx context.Context, s transfer.Snapshot) (savedServer, error) {
	server, err := decode[savedServer](ctx, r, run{args: []string{"dump", s.ID, transfer.DatabasePath}})
	if err != nil {
		return server, err
	}
	if err := server.Check(); err != nil || !spec.IsBelow(server.Target, server.Dir) {
		return server, errors.Join(errors.New("the snapshot has a database that this release does not know"), err)
	}
	return server, nil
}

// fetchServer stages all that the snapshot has.
func (r *repository) fetchServer(ctx context.Context, facts *state.Facts, s transfer.Snapshot) ([]arrival, error) {
	server, err := r.readServer(ctx, s)
	if err != nil {
		return nil, err
	}
	service, files := facts.Services[0], s
	m, isMounted := service.MountAt(server.Target)
	isMounted = isMounted && service.KeepsDataIn(m)
	if !isMounted && s.HasDump() { // as for the next major version
		files.Paths = state.Without(s.Paths, func(name string) bool { return name == transfer.FilesPath+stagedName(server.Target) })
	}
	mounts, err := r.mountsIn(service, files)
	if err != nil {
		return nil, err
	}
	withFiles := len(mounts)
	hasBothCopies := s.Tag(transfer.ServerTag) != "" && s.HasDump()
	if withFiles == 1 && hasBothCopies { // the dump may fit where the server's files do not
		others, _ := strconv.ParseInt(s.Tag(transfer.ContentTag), 10, 64) // without it, the download notices a full disk
		mounts[0].Bytes = min(mounts[0].Bytes, others)
	}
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
	restore := &serverRestore{repository: r, snapshot: s, server: server, setup: setup{arrivals: arrivals}, hasMount: isMounted}
	return restore.run(ctx)
}

// ways returns the ways to try, in their order, and why the dump comes first if it does.
func (r *serverRestore) ways() (ways []way, why string) {
	load := byDump
	if r.acceptsGaps {
		load = bySalvage
	}
	switch {
	case r.snapshot.Tag(transfer.ServerTag) == "" || !r.hasMount:
		return []way{load}, ""
	case !r.snapshot.HasDump():
		return []way{byFiles}, ""
	case r.isForeign:
		why = "it is a copy for another application"
	case r.server.Architecture != runtime.GOARCH:
		why = "the files are of another architecture"
	case r.server.Image != r.service.ImageDigest():
		why = "another image has written the files"
	default:
		return []way{byFilesIfAccountsFit, byDump, byFiles, load}, ""
	}
	return []way{byDump, byFiles, load}, why
}

// run returns the setup's arrivals that have got data.
func (r *serverRestore) run(ctx context.Context) ([]arrival, error) {
	ways, why := r.ways()
	var failures []error
	hasFailed := map[way]bool{}
	for _, w := range ways {
		if hasFailed[w] {
			continue
		}
		filled, err := r.afresh(ctx, func(ctx context.Context) ([]arrival, error) { return r.try(ctx, w) })
		lacksSpace := errors.Is(err, errNoSpace)
		switch {
		case err == nil:
			r.used = w
			r.report(why)
			return filled, nil
		case ctx.Err() != nil, lacksSpace && r.setup.isTrial: // which must not blame a copy for that
			return nil, err
		case errors.Is(err, errOtherAccounts):
			why = err.Error()
			continue
		case w.loadsDump():
			r.dumpFault = err
		case lacksSpace:
			w, r.filesFault, why = byFiles, err, "the files do not fit the disk"
		default:
			w, r.filesFault, why = byFiles, err, "the files do not work"
		}
		r.notef("cannot restore %s from %v: %s", r.service.Name, w, redactOf(r.local, []project.Service{r.service}, err.Error()))
		hasFailed[w], failures = true, append(failures, err)
	}
	return r.afresh(ctx, func(ctx context.Context) ([]arrival, error) { return r.afterAll(ctx, failures) })
}

// afresh frees the space that the last way has taken, and then stages data while the space lasts.
func (r *serverRestore) afresh(ctx context.Context, stage func(context.Context) ([]arrival, error)) (filled []arrival, err error) {
	if err := r.clear(); err != nil {
		return nil, err
	}
	if r.setup.isTrial { // which watches its own scratch space
		return stage(ctx)
	}
	err = r.withInstanceSpace(ctx, roomsFor(r.setup.arrivals), func(ctx context.Context) (err error) {
		filled, err = stage(ctx)
		return err
	})
	return filled, err
}

func (r *serverRestore) try(ctx context.Context, w way) ([]arrival, error) {
	if w.loadsDump() {
		return r.loadSaved(ctx, w)
	}
	if all := r.setup.arrivals; len(all) == 1 && !r.setup.isTrial { // several may be on different disks
		if err := requireSpace(map[string]int64{roomFor(all[0].place.Path): r.snapshot.Bytes()}); err != nil {
			return nil, err
		}
	}
	if err := r.downloadAll(ctx, r.snapshot, r.setup.arrivals); err != nil {
		return nil, err
	}
	if r.OnlyVerifies {
		return r.filesArrivals(), nil
	}
	files := database.Loading{Description: r.server.Description, Notef: r.notef}
	if r.snapshot.HasDump() && !r.setup.isTrial {
		files.Dump = r.sendDump
	}
	now, err := r.startOnFiles(ctx, files, r.setup)
	if err != nil {
		return nil, err
	}
	r.refilled = now.Unlogged
	if now.HasNewPassword {
		r.notef("the user %s of %s gets the password of the present variables", r.server.Account.User, r.service.Name)
	}
	hasOtherAccounts := now.HasOtherAccounts(r.server.Description)
	if hasOtherAccounts && w == byFilesIfAccountsFit {
		return nil, errOtherAccounts
	}
	if hasOtherAccounts {
		r.notef("warning: service %s: %v, so a client may not log in until you set them in the database%s", r.service.Name, errOtherAccounts, r.lastDump())
	}
	return r.filesArrivals(), r.compare(now)
}

// clear removes what the last way has staged.
func (r *serverRestore) clear() error {
	for _, a := range r.setup.arrivals {
		if err := errors.Join(os.RemoveAll(a.staged), os.RemoveAll(a.staged+extrasSuffix)); err != nil {
			return err
		}
	}
	return nil
}

func (r *serverRestore) filesArrivals() []arrival {
	arrivals := slices.Clone(r.setup.arrivals)
	for i, a := range arrivals {
		arrivals[i].prevails = a.Target == r.server.Target
	}
	return arrivals
}

// startOnFiles has a second instance recover the staged files, and returns what its server is like.
func (r *repository) startOnFiles(ctx context.Context, server database.Loading, u setup) (now database.Description, err error) {
	r.notef("starting a new instance of %s on the files, without a network", r.service.Name)
	u.hasData, u.isServer = true, true
	i, err := r.startInstance(ctx, u)
	defer i.remove(ctx)
	if err == nil {
		now, err = database.Verify(ctx, r.Docker.Client(), i.container.ID, server)
		err = i.explain(ctx, err)
	}
	switch {
	case err == nil && now.Dir != server.Dir:
		return now, fmt.Errorf("%s now keeps its data in %s, and the snapshot has its files in %s", now.Engine, now.Dir, server.Dir)
	case err == nil || ctx.Err() != nil || errors.As(err, new(hindrance)):
		return now, err
	case i.withheld != "":
		return now, hindrance("the service does not start without " + i.withheld)
	}
	return now, unstarted{err}
}

// unstarted is the failure of an instance to start on some files.
type unstarted struct{ error }

func (u unstarted) Unwrap() error { return u.error }

// compare fails if the restored server has fewer tables than were saved.
func (r *serverRestore) compare(now database.Description) error {
	if now.Tables < 0 || now.Tables >= r.server.Tables {
		return nil
	}
	return r.unlessAccepted(gap(fmt.Sprintf("only %d of its %d tables have come back", now.Tables, r.server.Tables)))
}

// report says which copy was used, and what that lacks.
func (r *serverRestore) report(why string) {
	if r.setup.isTrial {
		return
	}
	isFromDump := r.used.loadsDump()
	text := fmt.Sprintf("%s gets the data of %s from %v", r.service.Name, r.server.Engine, r.used)
	if isFromDump && why != "" {
		text += ", because " + why
	}
	r.notef("%s", text)
	if isFromDump && r.snapshot.Tag(transfer.ServerTag) != "" {
		r.notef("that dump was begun before the backup's pause, so the files of other services may have later changes")
	}
	empty := state.Without(r.server.Unlogged, func(table string) bool { return slices.Contains(r.refilled, table) })
	if !isFromDump && len(r.refilled) > 0 {
		r.notef("these unlogged tables have the rows of the dump, which is older than the files: %q", r.refilled)
	}
	if !isFromDump && len(empty) > 0 {
		r.notef("warning: service %s: these unlogged tables come back empty: %q%s", r.service.Name, empty, r.lastDump())
	}
	if r.snapshot.Tag(transfer.StateTag) == transfer.Undumped {
		r.notef("warning: service %s: the dump of this backup has failed, so its files may have damaged pages%s", r.service.Name, r.lastDump())
	}
}

// afterAll comes when no way has worked. It blames the files only if the service starts without them. Otherwise that
// cannot start alone, and a restore leaves the verdict on them to the rollout.
func (r *serverRestore) afterAll(ctx context.Context, failures []error) ([]arrival, error) {
	if errors.As(r.filesFault, new(unstarted)) && !r.startsEmpty(ctx) && ctx.Err() == nil {
		const why = "the service cannot start alone"
		if r.setup.isTrial {
			return nil, hindrance(why)
		}
		r.notef("warning: %s gets its files untried, because %s", r.service.Name, why)
		if err := r.clear(); err != nil {
			return nil, err
		}
		return r.filesArrivals(), r.downloadAll(ctx, r.snapshot, r.setup.arrivals)
	}
	failure := failures[0]
	for _, next := range failures[1:] {
		failure = fmt.Errorf("%w; %w", failure, next)
	}
	if r.setup.isTrial && r.filesHaveFailed() && errors.As(failure, new(hindrance)) { // which would excuse them too
		return nil, r.filesFault
	}
	if r.setup.isTrial {
		return nil, failure
	}
	maySalvage := !errors.As(failure, new(gap)) && !errors.Is(failure, errDamaged) && !errors.Is(r.dumpFault, errNoSpace)
	if !r.acceptsGaps && r.snapshot.HasDump() && maySalvage {
		return nil, fmt.Errorf("%w; --accept-incomplete loads all that it can of the dump, and lists the rest", failure)
	}
	return nil, fmt.Errorf("%w%s", failure, r.lastDump())
}

// filesHaveFailed is false if only the limits of a trial have kept the files from working.
func (r *serverRestore) filesHaveFailed() bool {
	return r.filesFault != nil && !errors.As(r.filesFault, new(hindrance))
}

func (r *serverRestore) startsEmpty(ctx context.Context) bool {
	u := r.setup
	u.isServer = true
	i, err := r.startInstance(ctx, u)
	defer i.remove(ctx)
	if err == nil {
		_, err = database.Verify(ctx, r.Docker.Client(), i.container.ID, database.Loading{Description: r.server.Description})
	}
	return err == nil
}

// lastDump continues a message about a snapshot that has no dump. The node never takes an older dump by itself.
func (r *serverRestore) lastDump() string {
	owner := transfer.Owner{Cluster: r.snapshot.Tag(transfer.ClusterTag), Group: r.snapshot.Group, Service: cmp.Or(r.snapshot.Tags...)}
	for _, s := range slices.Backward(owner.Own(r.listed)) {
		if age := r.snapshot.Time.Sub(s.Time); age > 0 && s.HasDump() && !r.snapshot.HasDump() {
			const format = "; the last dump is %s older, of %s, and --snapshot %.8s takes it"
			return fmt.Sprintf(format, strings.TrimSuffix(max(age, time.Minute).Round(time.Minute).String(), "0s"), runs.Format(s.Time), s.ID)
		}
	}
	return ""
}
