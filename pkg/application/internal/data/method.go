package data

import (
	"bufio"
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

	"github.com/corebox-os/corebox/pkg/application/internal/database"
	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file chooses how a service that inherits its backups is saved, by the servers that run in it, and takes their dumps.

// databases are those that a capture has found.
type databases struct {
	dumped *database.Server
	savers []*database.Server // that write their memory to a file first
	// described is the one that a trial or a restore starts. It is the zero value if there is none.
	described savedServer
	dumpID    string // see transfer.DumpTag
}

// A savedServer is the content of transfer.DatabasePath.
type savedServer struct {
	database.Description
	Target string `json:"target"` // of the mount that has its Dir
}

// spared is why a backup was left out that would have stopped a service.
type spared string

func (s spared) Error() string { return string(s) }

func (b *backup) chooseMethod(ctx context.Context, facts *state.Facts, spares []string) error {
	why := "it has \"stop: true\""
	if len(b.Dump) == 0 && !b.stops {
		unserved, err := b.findServers(ctx, facts)
		if err != nil {
			return err
		}
		why = unserved
	}
	b.saved.Method, b.saved.HasStopped = observe.Redact(b.local, b.describeMethod(why)), b.stops
	for _, c := range plan.Writers(facts.Containers.Active(), localPlaces(b.data)) {
		if b.stops && slices.Contains(spares, c.Service) {
			return spared(observe.Redact(b.local, fmt.Sprintf("its backup stops %s, because %s", c.Service, why)))
		}
	}
	b.notef("saving %s %s", b.service.Name, b.saved.Method)
	return nil
}

// findServers leaves out one whose files are not among the service's data. It returns what stands in the way of a whole dump.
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
		m := facts.Services[0].MountOver(server.Dir)
		isOwn := slices.ContainsFunc(b.data, func(l location) bool { return l.Target == m.Target })
		isInside := slices.ContainsFunc(b.data, func(l location) bool { return spec.IsBelow(l.place.Path, m.Path) })
		if !isOwn && !isInside {
			why = cmp.Or(why, fmt.Sprintf("it lacks the data of %s, which is in %s", server.Engine, server.Dir))
			continue
		}
		why = cmp.Or(why, server.Why)
		switch {
		case server.Method == database.Dump && isOwn:
			b.dumped, b.described = server, savedServer{server.Description, m.Target}
		case server.Method == database.SaveFirst:
			b.savers = append(b.savers, server)
		case server.Method == database.Stop && !b.Live:
			b.stops, why = true, server.Why
		}
		if server.Method == database.SaveFirst && len(servers) == 1 {
			b.described = savedServer{server.Description, m.Target}
		}
	}
	if b.stops { // then the files are whole
		b.databases = databases{}
	}
	return why, nil
}

// describeMethod completes the sentence "it was saved ...".
func (b *backup) describeMethod(why string) string {
	text := "as files, in a pause"
	switch {
	case len(b.Dump) > 0:
		return "with its dump command"
	case b.stops:
		return "as files, with a stop, because " + why
	case b.dumped != nil:
		text = "as a dump of " + b.dumped.Engine
	case b.Live:
		text = "as files, while they change"
	}
	if len(b.savers) > 0 {
		text += ", after " + b.savers[0].Engine + " has written them"
	}
	return strings.TrimSuffix(text+"; "+why, "; ")
}

// skipsIn returns what selects the files of some data that a dump stands for, or nil if there are none.
func (b *backup) skipsIn(l location) func(name string, isDir bool) bool {
	if b.dumped == nil || l.Target != b.described.Target {
		return nil
	}
	return b.described.owns
}

// owns takes a name below the mount.
func (s savedServer) owns(name string, isDir bool) bool {
	return path.Join(s.Target, path.Dir(name)) == s.Dir && s.Owns(path.Base(name), isDir)
}

// tables returns -1 if they were not counted.
func (b *backup) tables() int {
	if b.dumped == nil {
		return -1
	}
	return b.dumped.Tables
}

// askServers has the servers give what their files lack.
func (b *backup) askServers(ctx context.Context) error {
	for _, server := range b.savers {
		if err := server.Save(ctx); err != nil {
			return cmp.Or(b.checkAssignment(), err)
		}
	}
	if b.dumped != nil {
		if err := b.streamDump(ctx); err != nil {
			return err
		}
	}
	if b.described.Engine == "" {
		return nil
	}
	dir, err := b.stage(b.local.Path())
	if err != nil {
		return err
	}
	name := filepath.Join(dir, transfer.DatabasePath)
	b.mounts = append(b.mounts, bind(name, transfer.DatabasePath, true))
	return os.WriteFile(name, spec.Encode(b.described), 0o600)
}

// streamDump needs no space on the node.
func (b *backup) streamDump(ctx context.Context) error {
	id, isComplete := newID(), false
	tags := []string{transfer.DumpOfTag + b.service.Name, transfer.ClusterTag + b.owner.Cluster, transfer.DumpTag + id}
	one := run{args: []string{"backup", "--stdin", "--stdin-filename", path.Base(transfer.DumpPath), "--host", b.local.Group, "--tag", strings.Join(tags, ",")}}
	one.stdin = func(ctx context.Context, to io.Writer) error {
		out := &countingWriter{Writer: to}
		buffered := bufio.NewWriterSize(out, 256<<10) // each small write would wake boxd, a shim and restic
		err := b.dumped.Dump(ctx, buffered, b.notef)
		if err == nil {
			err = buffered.Flush()
		}
		b.bytes, isComplete = out.bytes, err == nil
		if err != nil {
			return fmt.Errorf("%w; \"stop: true\" in its x-corebox.backup saves the files instead", err)
		}
		return nil
	}
	err := whileSpaceLasts(ctx, b.disks(), func(ctx context.Context) error { return b.restic(ctx, one) })
	if err == nil && !isComplete {
		err = errors.New("restic has ended before the dump did")
	}
	if errors.Is(err, errNoSpace) && b.IsInDirectory() {
		err = errors.Join(err, b.do(ctx, "prune", "--max-repack-size", "0")) // what it has written so far
	}
	b.dumpID = id
	return cmp.Or(b.checkAssignment(), err)
}
