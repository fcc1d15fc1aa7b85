package data

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/database"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// This file chooses how a service that inherits its backups is saved, by the servers that run in it.
// See docs/adr/0173-files-beside-dumps.md.

// databases are the servers that a capture has found.
type databases struct {
	servers []*database.Server // whose files are among the service's data
	// described is the server that a trial or a restore starts, or nil. description is what the snapshot says of it.
	described   *database.Server
	description savedServer
	isOnlyDump  bool   // the snapshot has a dump in the place of that server's files
	doubt       string // why the files may be of no use, whatever a trial shows
}

// A savedServer is the content of transfer.DatabasePath.
type savedServer struct {
	database.Description
	Target string `json:"target"` // of the mount that has its Dir

	// Release 0.7.0 has not recorded the fields below.

	Image        string `json:"image,omitempty"` // the digest of the image that has written the files
	Architecture string `json:"architecture,omitempty"`
	// Entries are the names in Dir that its dump stands for. A restore of the dump does not download them.
	Entries []string `json:"entries,omitempty"`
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
	if len(b.Dump) == 0 && !b.stops {
		unserved, err := b.findServers(ctx, facts)
		if err != nil {
			return err
		}
		why = unserved
	}
	if b.canDump() { // the earlier snapshots say whether a dump is due
		if err := b.awaitRepository(ctx); err != nil {
			return err
		}
	}
	b.takesDump = b.canDump() && (b.isOnlyDump || b.isDumpDue(request))
	if b.takesDump {
		why = cmp.Or(why, b.described.Why)
	}
	b.saved.Method, b.saved.HasStopped = observe.Redact(b.local, b.describeMethod(why)), b.stops
	for _, c := range decide.Writers(facts.Containers.Active(), localPlaces(b.data)) {
		if b.stops && slices.Contains(request.Spares, c.Service) {
			return spared(observe.Redact(b.local, fmt.Sprintf("its backup stops %s, because %s", c.Service, why)))
		}
	}
	b.notef("saving %s %s", b.service.Name, b.saved.Method)
	return nil
}

// findServers leaves out a server whose files are not among the service's data. It returns why the method is not the default.
func (b *backup) findServers(ctx context.Context, facts *state.Facts) (why string, err error) {
	running := facts.Containers.Of(b.service.Name).Where(func(c *state.Container) bool { return c.Condition.Runs() })
	if len(running) == 0 {
		return "", nil
	}
	servers, err := database.Find(ctx, b.Docker.Client(), running[0].ID)
	if err != nil {
		return "", cmp.Or(b.checkAssignment(), fmt.Errorf("cannot look for a database in the service: %w", err))
	}
	for _, server := range servers {
		if server.Method == database.Unsupported {
			b.doubt = server.Why
			continue
		}
		m := facts.Services[0].MountOver(server.Dir)
		isOwn := slices.ContainsFunc(b.data, func(l location) bool { return l.Target == m.Target })
		isInside := slices.ContainsFunc(b.data, func(l location) bool { return spec.IsBelow(l.place.Path, m.Path) })
		switch {
		case !isOwn && !isInside:
			why = cmp.Or(why, fmt.Sprintf("it lacks the data of %s, which is in %s", server.Engine, server.Dir))
			continue
		case server.Method == database.Stop && !b.Live:
			b.stops, b.databases = true, databases{}
			return server.Why, nil
		case server.Method == database.Pause:
			why = cmp.Or(why, fmt.Sprintf("%s gets no dump, because %s", server.Engine, server.Why))
		case server.Method != database.Dump: // chooseMethod says what a dump lacks
			why = cmp.Or(why, server.Why)
		}
		b.servers = append(b.servers, server)
		if server.IsAlone && isOwn {
			b.described = server
			b.description = savedServer{Description: server.Description, Target: m.Target, Image: b.service.ImageDigest(), Architecture: runtime.GOARCH}
		}
	}
	return cmp.Or(b.doWithoutPause(), why), nil
}

// doWithoutPause chooses another way for a server whose files cannot be copied in a pause. It returns why, or "".
func (b *backup) doWithoutPause() string {
	switch {
	case b.uncopied != nil && b.canDump():
		b.isOnlyDump = true
		return "its files are left out, because " + b.uncopied.Error()
	case b.uncopied != nil:
		b.stops, b.databases = true, databases{}
		return b.uncopied.Error()
	case b.Live && b.canDump():
		b.isOnlyDump = true
		return "its files are left out, because it has \"live: true\""
	case b.Live:
		if at := slices.IndexFunc(b.servers, func(s *database.Server) bool { return s.HasDumps() }); at >= 0 {
			b.doubt = "\"live: true\" reads the files of " + b.servers[at].Engine + " while they change"
			b.described, b.description = nil, savedServer{}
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
	case len(b.Dump) > 0:
		return "with its dump command"
	case b.stops:
		return "as files, with a stop, because " + why
	case b.isOnlyDump:
		text = "as a dump of " + b.description.Engine
	case b.takesDump:
		text = "as files, and as a dump of " + b.description.Engine
	case b.hasServerFiles():
		text = "as the files of " + b.description.Engine
	case b.Live:
		text = "as files, while they change"
	}
	if savers := b.savers(); len(savers) > 0 {
		text += ", after " + savers[0].Engine + " has written them"
	}
	return strings.TrimSuffix(text+"; "+why, "; ")
}

// hasServerIn reports whether some data has the files of a described server that can have dumps.
func (d databases) hasServerIn(l location) bool {
	return d.description.HasDumps() && l.Target == d.description.Target
}

// skipsIn returns what selects the files of some data that the snapshot has only as a dump, or nil if there are no such files.
func (b *backup) skipsIn(l location) func(name string, isDir bool) bool {
	if !b.isOnlyDump || !b.hasServerIn(l) {
		return nil
	}
	return b.description.owns
}

// serversIn returns the servers whose data directory is in some data.
func (b *backup) serversIn(l location) []*database.Server {
	if b.isOnlyDump {
		return nil
	}
	targets := []string{}
	for _, other := range b.data {
		targets = append(targets, other.Target)
	}
	return state.Without(b.servers, func(s *database.Server) bool { return !s.HasDumps() || innermost(targets, s.Dir) != l.Target })
}

// owns takes a name below the mount.
func (s savedServer) owns(name string, isDir bool) bool {
	return path.Join(s.Target, path.Dir(name)) == s.Dir && s.Owns(path.Base(name), isDir)
}

// tables returns -1 if they were not counted.
func (d databases) tables() int {
	if d.described == nil {
		return -1
	}
	return d.described.Tables
}

// askServers has the servers give what their files lack.
func (b *backup) askServers(ctx context.Context) error {
	for _, server := range b.savers() {
		if err := server.Save(ctx); err != nil {
			return cmp.Or(b.checkAssignment(), err)
		}
	}
	if !b.takesDump {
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
	if b.isOnlyDump {
		return b.withUncopied(b.taken.failure)
	}
	if b.taken.failure != nil {
		b.takesDump = false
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
	at := slices.IndexFunc(b.data, func(l location) bool { return l.Target == b.description.Target })
	if at < 0 { // there is no such server, or its mount is left out
		b.described, b.description = nil, savedServer{}
		return nil
	}
	b.description.Tables = b.taken.limit(b.described.Recount(ctx))
	if b.hasServerFiles() && b.taken.id != "" {
		b.description.Entries, err = b.copyOf(b.data[at]).entriesOf(b.description)
	}
	if err != nil {
		return err
	}
	dir, err := b.stage(b.local.Path())
	if err != nil {
		return err
	}
	name := filepath.Join(dir, transfer.DatabasePath)
	b.mounts = append(b.mounts, bind(name, transfer.DatabasePath, true))
	return os.WriteFile(name, spec.Encode(b.description), 0o600)
}

// entriesOf lists the entries in the copy of a server's data directory that its dump stands for.
func (c *stagedCopy) entriesOf(server savedServer) (names []string, err error) {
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
