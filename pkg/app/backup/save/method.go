package save

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file chooses how a service that inherits its backups is saved, by the servers that run in it.
// See docs/adr/0173-files-beside-dumps.md.

// databases are the servers that a capture has found.
type databases struct {
	servers []*database.Server // whose files are among the service's data
	// described is the server that a trial or a restore starts, or nil. description is what the snapshot says of it.
	described   *database.Server
	description restore.SavedServer
	isOnlyDump  bool   // the snapshot has a dump in the place of that server's files
	doubt       string // why the files may be of no use, whatever a trial shows
}

// spared is why a backup was left out that would have stopped a service.
type spared string

func (s spared) Error() string { return string(s) }

// An uncopiedServer is the failure to copy the files of a described server. The next attempt takes its dump alone or,
// if the server has no dump, stops the server.
type uncopiedServer struct{ error }

func (u uncopiedServer) Unwrap() error { return u.error }

func (b *backup) chooseMethod(ctx context.Context, facts *state.Facts, request transfer.Backup) error {
	why := "it has \"stop: true\""
	if len(b.repo.Settings.Dump) == 0 && !b.capture.stops {
		unserved, err := b.findServers(ctx, facts)
		if err != nil {
			return err
		}
		why = unserved
	}
	if b.db.canDump() { // the earlier snapshots say whether a dump is due
		if err := b.awaitRepository(ctx); err != nil {
			return err
		}
	}
	b.capture.takesDump = b.db.canDump() && (b.db.isOnlyDump || b.isDumpDue(request))
	if b.capture.takesDump {
		why = cmp.Or(why, b.db.described.Why)
	}
	b.saved.Method, b.saved.HasStopped = observe.Redact(b.op.Local, b.describeMethod(why)), b.capture.stops
	for _, c := range decide.Writers(facts.Containers.Active(), locate.LocalPlaces(b.capture.data)) {
		if b.capture.stops && slices.Contains(request.Spares, c.Service) {
			return spared(observe.Redact(b.op.Local, fmt.Sprintf("its backup stops %s, because %s", c.Service, why)))
		}
	}
	b.op.Notef("saving %s %s", b.repo.Service.Name, b.saved.Method)
	return nil
}

// findServers leaves out a server whose files are not among the service's data. It returns why the method is not the default.
func (b *backup) findServers(ctx context.Context, facts *state.Facts) (why string, err error) {
	running := facts.Containers.Of(b.repo.Service.Name).Where(func(c *state.Container) bool { return c.Condition.Runs() })
	if len(running) == 0 {
		return "", nil
	}
	servers, err := database.Find(ctx, b.op.Boxd(), running[0].ID)
	if err != nil {
		return "", cmp.Or(b.checkAssignment(), fmt.Errorf("cannot look for a database in the service: %w", err))
	}
	for _, server := range servers {
		if server.Method == database.Unsupported {
			b.db.doubt = server.Why
			continue
		}
		m := facts.Services[0].MountOver(server.Dir)
		isOwn := slices.ContainsFunc(b.capture.data, func(l locate.Location) bool { return l.Target == m.Target })
		isInside := slices.ContainsFunc(b.capture.data, func(l locate.Location) bool { return spec.IsBelow(l.Place.Path, m.Path) })
		switch {
		case !isOwn && !isInside:
			why = cmp.Or(why, fmt.Sprintf("it lacks the data of %s, which is in %s", server.Engine, server.Dir))
			continue
		case server.Method == database.Stop && !b.repo.Settings.Live:
			b.capture.stops, b.db = true, databases{}
			return server.Why, nil
		case server.Method == database.Pause:
			why = cmp.Or(why, fmt.Sprintf("%s gets no dump, because %s", server.Engine, server.Why))
		case server.Method != database.Dump: // chooseMethod says what a dump lacks
			why = cmp.Or(why, server.Why)
		}
		b.db.servers = append(b.db.servers, server)
		if server.IsAlone && isOwn {
			b.db.described = server
			b.db.description = restore.SavedServer{Description: server.Description, Target: m.Target, Image: b.repo.Service.ImageDigest(), Architecture: runtime.GOARCH}
		}
	}
	return cmp.Or(b.doWithoutPause(), why), nil
}

// doWithoutPause chooses another way for a server whose files cannot be copied in a pause. It returns why, or "".
func (b *backup) doWithoutPause() string {
	switch {
	case b.uncopied != nil && b.db.canDump():
		b.db.isOnlyDump = true
		return "its files are left out, because " + b.uncopied.Error()
	case b.uncopied != nil:
		b.capture.stops, b.db = true, databases{}
		return b.uncopied.Error()
	case b.repo.Settings.Live && b.db.canDump():
		b.db.isOnlyDump = true
		return "its files are left out, because it has \"live: true\""
	case b.repo.Settings.Live:
		if at := slices.IndexFunc(b.db.servers, func(s *database.Server) bool { return s.HasDumps() }); at >= 0 {
			b.db.doubt = "\"live: true\" reads the files of " + b.db.servers[at].Engine + " while they change"
			b.db.described, b.db.description = nil, restore.SavedServer{}
		}
	}
	return ""
}

func (d databases) canDump() bool { return d.described != nil && d.described.Method == database.Dump }

// hasServerFiles reports whether the snapshot has the files of a described server that a restore starts.
func (d databases) hasServerFiles() bool { return d.description.HasDumps() && !d.isOnlyDump }

// savers returns the servers that write their memory to a file first.
func (d databases) savers() []*database.Server {
	return state.Without(d.servers, func(s *database.Server) bool { return s.Method != database.SaveFirst })
}

// describeMethod completes the sentence "it was saved ...".
func (b *backup) describeMethod(why string) string {
	text := "as files, in a pause"
	switch {
	case len(b.repo.Settings.Dump) > 0:
		return "with its dump command"
	case b.capture.stops:
		return "as files, with a stop, because " + why
	case b.db.isOnlyDump:
		text = "as a dump of " + b.db.description.Engine
	case b.capture.takesDump:
		text = "as files, and as a dump of " + b.db.description.Engine
	case b.db.hasServerFiles():
		text = "as the files of " + b.db.description.Engine
	case b.repo.Settings.Live:
		text = "as files, while they change"
	}
	if savers := b.db.savers(); len(savers) > 0 {
		text += ", after " + savers[0].Engine + " has written them"
	}
	return strings.TrimSuffix(text+"; "+why, "; ")
}

// hasServerIn reports whether some data has the files of a described server that can have dumps.
func (d databases) hasServerIn(l locate.Location) bool {
	return d.description.HasDumps() && l.Target == d.description.Target
}

// skipsIn returns what selects the files of some data that the snapshot has only as a dump, or nil if there are no such files.
func (b *backup) skipsIn(l locate.Location) func(name string, isDir bool) bool {
	if !b.db.isOnlyDump || !b.db.hasServerIn(l) {
		return nil
	}
	return b.db.description.OwnsInMount
}

// serversIn returns the servers whose data directory is in some data.
func (b *backup) serversIn(l locate.Location) []*database.Server {
	if b.db.isOnlyDump {
		return nil
	}
	targets := lists.Map(b.capture.data, func(l locate.Location) string { return l.Target })
	return state.Without(b.db.servers, func(s *database.Server) bool {
		return !s.HasDumps() || spec.Innermost(slices.Values(targets), s.Dir) != l.Target
	})
}

// tables returns -1 if they were not counted.
func (d databases) tables() int {
	if d.described == nil {
		return -1
	}
	return d.described.Tables
}

// keys returns -1 if no server has counted its keys.
func (d databases) keys() int {
	sum := -1
	for _, server := range d.savers() {
		if server.Keys >= 0 {
			sum = max(sum, 0) + server.Keys
		}
	}
	return sum
}

// askServers has the servers give what their files lack.
func (b *backup) askServers(ctx context.Context) error {
	for _, server := range b.db.savers() {
		if err := server.Save(ctx); err != nil {
			return cmp.Or(b.checkAssignment(), err)
		}
	}
	if !b.capture.takesDump {
		b.taken = takenDump{}
		return nil
	}
	if b.taken.id != "" { // by the attempt before
		return nil
	}
	began := time.Now()
	b.taken = b.saveDump(ctx)
	b.taken.took = time.Since(began)
	if err := cmp.Or(context.Cause(ctx), b.checkAssignment()); err != nil {
		return err
	}
	if b.db.isOnlyDump {
		return b.withUncopied(b.taken.failure)
	}
	if b.taken.failure != nil {
		b.capture.takesDump = false
		b.saved.Method = b.describeMethod("")
	}
	return nil
}

// withUncopied adds to the failure of a dump why the files are not saved either.
func (b *backup) withUncopied(failure error) error {
	if failure == nil || b.uncopied == nil {
		return failure
	}
	return fmt.Errorf("%w; %v", failure, b.uncopied)
}

// describeServer adds transfer.DatabasePath to the snapshot. It comes after the copies.
func (b *backup) describeServer(ctx context.Context) (err error) {
	at := slices.IndexFunc(b.capture.data, func(l locate.Location) bool { return l.Target == b.db.description.Target })
	if at < 0 { // there is no such server, or its mount is left out
		b.db.described, b.db.description = nil, restore.SavedServer{}
		return nil
	}
	b.db.description.Tables = b.taken.limit(b.db.described.Recount(ctx))
	if b.db.hasServerFiles() && b.taken.id != "" {
		b.db.description.Entries, err = b.copyOf(b.capture.data[at]).entriesOf(b.db.description)
	}
	if err != nil {
		return err
	}
	dir, err := b.op.Stage(b.op.Local.Path())
	if err != nil {
		return err
	}
	name := filepath.Join(dir, transfer.DatabasePath)
	b.capture.mounts = append(b.capture.mounts, operation.Bind(name, transfer.DatabasePath, true))
	return os.WriteFile(name, spec.Encode(b.db.description), 0o600)
}

// entriesOf lists the entries in the copy of a server's data directory that its dump stands for.
func (c *stagedCopy) entriesOf(server restore.SavedServer) (names []string, err error) {
	if c.view != nil {
		return c.view.List(c.nameOf(server.Dir), server.Owns)
	}
	dir, err := c.open(server.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }() // it was only read
	entries, err := fs.ReadDir(dir.FS(), ".")
	for _, entry := range entries {
		if server.Owns(entry.Name(), entry.IsDir()) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}
