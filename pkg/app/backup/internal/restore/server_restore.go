package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file restores a snapshot of a server that the node has recognised, from its files or from its dump. A second
// instance shows whether a copy works, and the other copy is tried if it does not. A trial takes the same way.

var errOtherAccounts = errors.New("the service's variables name other accounts or passwords than the files have")

// A serverRestore restores a server from one snapshot.
type serverRestore struct {
	op       *operation.Operation
	repo     *repository.Repository
	restorer *restorer
	snapshot transfer.Snapshot
	server   SavedServer
	setup    setup
	hasMount bool // the service still has the mount of the server's files

	used       policy.Way
	filesFault error // why the files have not worked
	dumpFault  error
	refilled   []string // the unlogged tables that have got the rows of the dump
}

// isOfServer reports whether a snapshot takes a serverRestore.
func isOfServer(s transfer.Snapshot) bool {
	return s.Tag(transfer.DumpTag) != "" || s.Tag(transfer.ServerTag) != ""
}

func (r *restorer) readServer(ctx context.Context, s transfer.Snapshot) (SavedServer, error) {
	server, err := repository.Decode[SavedServer](ctx, r.repo, repository.Run{Args: []string{"dump", s.ID, transfer.DatabasePath}})
	if err != nil {
		return server, err
	}
	if err := server.Check(); err != nil || !spec.IsBelow(server.Target, server.Dir) {
		return server, errors.Join(errors.New("the snapshot has a database that this release does not know"), err)
	}
	return server, nil
}

// fetchServer stages all that the snapshot has.
func (r *restorer) fetchServer(ctx context.Context, facts *state.Facts, s transfer.Snapshot) ([]staging.Arrival, error) {
	server, err := r.readServer(ctx, s)
	if err != nil {
		return nil, err
	}
	service, files := facts.Services[0], s
	m, isMounted := service.MountAt(server.Target)
	isMounted = isMounted && service.KeepsDataIn(m)
	if !isMounted && s.HasDump() { // as for the next major version
		files.Paths = state.Without(s.Paths, func(name string) bool { return name == transfer.FilesPath+locate.StagedName(server.Target) })
	}
	mounts, err := r.mountsIn(facts, files)
	if err != nil {
		return nil, err
	}
	withFiles := len(mounts)
	hasBothCopies := s.Tag(transfer.ServerTag) != "" && s.HasDump()
	if withFiles == 1 && hasBothCopies { // the dump may fit where the server's files do not
		others, _ := strconv.ParseInt(s.Tag(transfer.ContentTag), 10, 64) // without it, the download notices a full disk
		mounts[0].Bytes = min(mounts[0].Bytes, others)
	}
	for _, target := range locate.WritableDirs(service, true) {
		if !isMounted && !slices.ContainsFunc(mounts, func(m transfer.Mount) bool { return m.Target == target }) {
			mounts = append(mounts, transfer.Mount{Service: service.Name, Target: target})
		}
	}
	arrivals, err := staging.Expect(ctx, r.op, facts, mounts)
	if err != nil {
		return nil, err
	}
	for i := range arrivals {
		arrivals[i].IsEmpty = i >= withFiles
	}
	copies := &serverRestore{op: r.op, repo: r.repo, restorer: r, snapshot: s, server: server, setup: setup{arrivals: arrivals}, hasMount: isMounted}
	return copies.run(ctx)
}

func (r *serverRestore) copies() policy.ServerCopies {
	return policy.ServerCopies{
		HasFiles:              r.snapshot.Tag(transfer.ServerTag) != "" && r.hasMount,
		HasDump:               r.snapshot.HasDump(),
		IsForeign:             r.restorer.isForeign,
		IsOfOtherArchitecture: r.server.Architecture != runtime.GOARCH,
		IsOfOtherImage:        r.server.Image != r.repo.Service.ImageDigest(),
		AcceptsGaps:           r.restorer.acceptsGaps,
	}
}

// run returns the setup's arrivals that have got data.
func (r *serverRestore) run(ctx context.Context) ([]staging.Arrival, error) {
	ways, why := r.copies().Ways()
	var failures []error
	hasFailed := map[policy.Way]bool{}
	for _, w := range ways {
		if hasFailed[w] {
			continue
		}
		filled, err := r.afresh(ctx, func(ctx context.Context) ([]staging.Arrival, error) { return r.try(ctx, w) })
		lacksSpace := errors.Is(err, diskspace.ErrNoSpace)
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
		case w.LoadsDump():
			r.dumpFault = err
		case lacksSpace:
			w, r.filesFault, why = policy.ByFiles, err, "the files do not fit the disk"
		default:
			w, r.filesFault, why = policy.ByFiles, err, "the files do not work"
		}
		r.op.Notef("cannot restore %s from %v: %s", r.repo.Service.Name, w, r.repo.Redact(err.Error()))
		hasFailed[w], failures = true, append(failures, err)
	}
	return r.afresh(ctx, func(ctx context.Context) ([]staging.Arrival, error) { return r.afterAll(ctx, failures) })
}

// afresh frees the space that the last way has taken, and then stages data while the space lasts.
func (r *serverRestore) afresh(ctx context.Context, stage func(context.Context) ([]staging.Arrival, error)) (filled []staging.Arrival, err error) {
	if err := r.clear(); err != nil {
		return nil, err
	}
	if r.setup.isTrial { // which watches its own scratch space
		return stage(ctx)
	}
	err = r.op.WithInstanceSpace(ctx, staging.RoomsFor(r.setup.arrivals), func(ctx context.Context) (err error) {
		filled, err = stage(ctx)
		return err
	})
	return filled, err
}

func (r *serverRestore) try(ctx context.Context, w policy.Way) ([]staging.Arrival, error) {
	if w.LoadsDump() {
		return r.loadSaved(ctx, w)
	}
	if all := r.setup.arrivals; len(all) == 1 && !r.setup.isTrial { // several may be on different disks
		if err := diskspace.Require(map[string]int64{locate.RoomFor(all[0].Place.Path): r.snapshot.Bytes()}); err != nil {
			return nil, err
		}
	}
	if err := r.restorer.downloadAll(ctx, r.snapshot, r.setup.arrivals); err != nil {
		return nil, err
	}
	if r.repo.Settings.OnlyVerifies {
		return r.filesArrivals(), nil
	}
	files := database.Loading{Description: r.server.Description, Notef: r.op.Notef}
	if r.snapshot.HasDump() && !r.setup.isTrial {
		files.Dump = r.sendDump
	}
	now, err := r.recoverFiles(ctx, files)
	if err != nil {
		return nil, err
	}
	return r.acceptFiles(w, now)
}

// acceptFiles takes what the server is like that has started on the files.
func (r *serverRestore) acceptFiles(w policy.Way, now database.Description) ([]staging.Arrival, error) {
	r.refilled = now.Unlogged
	if now.HasNewPassword {
		r.op.Notef("the user %s of %s gets the password of the present variables", r.server.Account.User, r.repo.Service.Name)
	}
	hasOtherAccounts := now.HasOtherAccounts(r.server.Description)
	if hasOtherAccounts && w == policy.ByFilesIfAccountsFit {
		return nil, errOtherAccounts
	}
	if hasOtherAccounts {
		r.op.Notef("warning: service %s: %v, so a client may not log in until you set them in the database%s", r.repo.Service.Name, errOtherAccounts, r.lastDump())
	}
	return r.filesArrivals(), r.compare(now)
}

// clear removes what the last way has staged.
func (r *serverRestore) clear() error {
	for _, a := range r.setup.arrivals {
		if err := errors.Join(os.RemoveAll(a.Staged), os.RemoveAll(a.Staged+extrasSuffix)); err != nil {
			return err
		}
	}
	return nil
}

func (r *serverRestore) filesArrivals() []staging.Arrival {
	arrivals := slices.Clone(r.setup.arrivals)
	for i, a := range arrivals {
		arrivals[i].Prevails = a.Target == r.server.Target
	}
	return arrivals
}

// startOnFiles has a second instance recover the staged files, and returns what its server is like.
func (r *restorer) startOnFiles(ctx context.Context, server database.Loading, u setup) (now database.Description, err error) {
	r.op.Notef("starting a new instance of %s on the files, without a network", r.repo.Service.Name)
	u.hasData, u.isServer = true, true
	i, err := r.startInstance(ctx, u)
	defer i.remove(ctx)
	if err == nil {
		now, err = database.Verify(ctx, r.op.Boxd(), i.container.ID, server)
		err = i.explain(ctx, err)
	}
	switch {
	case err == nil && now.Dir != server.Dir:
		return now, fmt.Errorf("%s now keeps its data in %s, and the snapshot has its files in %s", now.Engine, now.Dir, server.Dir)
	case err == nil || ctx.Err() != nil || errors.As(err, new(Hindrance)):
		return now, err
	case i.withheld != "":
		return now, Hindrance("the service does not start without " + i.withheld)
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
	return r.restorer.unlessAccepted(gap(fmt.Sprintf("only %d of its %d tables have come back", now.Tables, r.server.Tables)))
}

// report says which copy was used, and what that lacks.
func (r *serverRestore) report(why string) {
	if r.setup.isTrial {
		return
	}
	isFromDump := r.used.LoadsDump()
	text := fmt.Sprintf("%s gets the data of %s from %v", r.repo.Service.Name, r.server.Engine, r.used)
	if isFromDump && why != "" {
		text += ", because " + why
	}
	r.op.Notef("%s", text)
	if isFromDump && r.snapshot.Tag(transfer.ServerTag) != "" {
		r.op.Notef("that dump was begun before the backup's pause, so the files of other services may have later changes")
	}
	if !isFromDump && r.server.NeedsTimeline && !r.repo.Settings.OnlyVerifies {
		r.op.Notef("%s has a new timeline, so it can go on with its archive", r.repo.Service.Name)
	}
	empty := state.Without(r.server.Unlogged, func(table string) bool { return slices.Contains(r.refilled, table) })
	if !isFromDump && len(r.refilled) > 0 {
		r.op.Notef("these unlogged tables have the rows of the dump, which is older than the files: %q", r.refilled)
	}
	if !isFromDump && len(empty) > 0 {
		r.op.Notef("warning: service %s: these unlogged tables come back empty: %q%s", r.repo.Service.Name, empty, r.lastDump())
	}
	if r.snapshot.Tag(transfer.StateTag) == transfer.Undumped {
		r.op.Notef("warning: service %s: the dump of this backup has failed, so its files may have damaged pages%s", r.repo.Service.Name, r.lastDump())
	}
}

// afterAll comes when no way has worked. It blames the files only if the service starts without them. Otherwise that
// cannot start alone, and a restore leaves the verdict on them to the rollout.
func (r *serverRestore) afterAll(ctx context.Context, failures []error) ([]staging.Arrival, error) {
	if errors.As(r.filesFault, new(unstarted)) && !r.startsEmpty(ctx) && ctx.Err() == nil {
		const why = "the service cannot start alone"
		if r.setup.isTrial {
			return nil, Hindrance(why)
		}
		r.op.Notef("warning: %s gets its files untried, because %s", r.repo.Service.Name, why)
		if err := r.clear(); err != nil {
			return nil, err
		}
		return r.filesArrivals(), r.restorer.downloadAll(ctx, r.snapshot, r.setup.arrivals)
	}
	failure := failures[0]
	for _, next := range failures[1:] {
		failure = fmt.Errorf("%w; %w", failure, next)
	}
	if r.setup.isTrial && r.filesHaveFailed() && errors.As(failure, new(Hindrance)) { // which would excuse them too
		return nil, r.filesFault
	}
	if r.setup.isTrial {
		return nil, failure
	}
	maySalvage := !errors.As(failure, new(gap)) && !errors.Is(failure, restic.ErrDamaged) && !errors.Is(r.dumpFault, diskspace.ErrNoSpace)
	if !r.restorer.acceptsGaps && r.snapshot.HasDump() && maySalvage {
		return nil, fmt.Errorf("%w; --accept-incomplete loads all that it can of the dump, and lists the rest", failure)
	}
	return nil, fmt.Errorf("%w%s", failure, r.lastDump())
}

// filesHaveFailed is false if only the limits of a trial have kept the files from working.
func (r *serverRestore) filesHaveFailed() bool {
	return r.filesFault != nil && !errors.As(r.filesFault, new(Hindrance))
}

func (r *serverRestore) startsEmpty(ctx context.Context) bool {
	u := r.setup
	u.isServer = true
	i, err := r.restorer.startInstance(ctx, u)
	defer i.remove(ctx)
	if err == nil {
		_, err = database.Verify(ctx, r.op.Boxd(), i.container.ID, database.Loading{Description: r.server.Description})
	}
	return err == nil
}

// lastDump continues a message about a snapshot that has no dump. The node never takes an older dump by itself.
func (r *serverRestore) lastDump() string {
	owner := transfer.Owner{Cluster: r.snapshot.Tag(transfer.ClusterTag), Group: r.snapshot.Group, Service: cmp.Or(r.snapshot.Tags...)}
	for _, s := range slices.Backward(owner.Own(r.restorer.listed)) {
		if age := r.snapshot.Time.Sub(s.Time); age > 0 && s.HasDump() && !r.snapshot.HasDump() {
			const format = "; the last dump is %s older, of %s, and --snapshot %.8s takes it"
			return fmt.Sprintf(format, strings.TrimSuffix(max(age, time.Minute).Round(time.Minute).String(), "0s"), runs.Format(s.Time), s.ID)
		}
	}
	return ""
}

// A SavedServer is the content of transfer.DatabasePath.
type SavedServer struct {
	database.Description
	Target string `json:"target"` // of the mount that has its Dir

	// A snapshot may lack the fields below.

	Image        string `json:"image,omitempty"` // the digest of the image that has written the files
	Architecture string `json:"architecture,omitempty"`
	// Entries are the names in Dir that its dump stands for. A restore of the dump does not download them.
	Entries []string `json:"entries,omitempty"`
}

// OwnsInMount takes a name below the mount.
func (s SavedServer) OwnsInMount(name string, isDir bool) bool {
	return path.Join(s.Target, path.Dir(name)) == s.Dir && s.Owns(path.Base(name), isDir)
}
