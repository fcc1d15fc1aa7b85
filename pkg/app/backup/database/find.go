package database

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file recognises servers by their processes, and chooses their methods.

// startPatience is how long Find waits for a server that is starting.
const startPatience = 2 * time.Minute

var (
	shells = regexp.MustCompile(`^(sh|ash|dash|bash)$`)
	inits  = regexp.MustCompile(`^(tini.*|.*-init|init|catatonit)$`)
	// helpers are the supervisors and loggers, none of which writes to a database.
	helpers = regexp.MustCompile(`^(s6-.*|runit|runsv.*|svlogd|gosu|su|su-exec|sudo|runuser|sleep|tail|cat|tee|logger|r?syslog.*|crond?)$`)
)

// Find returns the servers that run in a container. At most one server has the method Dump.
func Find(ctx context.Context, boxd client.APIClient, containerID string) (servers []*Server, err error) {
	began := time.Now()
	err = engine.Await(ctx, func() (bool, error) {
		c, err := inspect(ctx, boxd, containerID)
		if err != nil {
			return false, err
		}
		started, _ := time.Parse(time.RFC3339Nano, c.State.StartedAt) // without a time, it is not new
		if time.Since(started) < startPatience && c.isSettingUp() {
			return false, nil
		}
		servers = slices.Concat(c.servers, c.unsupported())
		for _, s := range c.servers {
			err := s.choose(ctx)
			isStarting := errors.Is(err, errStarting)
			if isStarting && time.Since(began) < startPatience {
				return false, nil
			}
			if isStarting {
				s.fallBack("it does not respond")
				s.checkPause()
			} else if err != nil {
				return false, err
			}
		}
		return true, nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot look for databases: %w", err)
	}
	return servers, nil
}

// classify adds a process and its descendants to the servers or to the other processes.
func (c *container) classify(p process) {
	if s := c.recognise(p); s != nil {
		c.servers = append(c.servers, s)
		return
	}
	if p.exe != "" { // a zombie has no executable
		c.others = append(c.others, p)
	}
	for _, child := range p.children() {
		c.classify(child)
	}
}

func (c *container) recognise(p process) *Server {
	for _, k := range kinds {
		isSentinel := strings.Contains(p.args[0], "[sentinel]") // Redis's program in a role without data
		if !slices.Contains(k.programs, p.program()) || isSentinel {
			continue
		}
		// The order matters: a server that listens has entered its directory, and has created its marker.
		files := p.openFiles()
		s := &Server{kind: k, container: c, process: p, listeners: parseListeners(files, p.read("net/unix"), p.read("net/tcp")+p.read("net/tcp6"))}
		s.Description = Description{Engine: k.name, Dir: p.link("cwd"), Tables: -1}
		if at := slices.IndexFunc(files, func(file string) bool { return path.Base(file) == k.lockFile }); at >= 0 {
			s.Dir = path.Dir(files[at])
		}
		if k.accounts != nil {
			s.Variables = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", k.accounts(c))))
		}
		if k.marker == "" || c.has(path.Join(s.Dir, k.marker)) {
			return s
		}
	}
	return nil
}

func (p process) isShell() bool { return shells.MatchString(p.program()) }

// isInit reports whether a process only reaps orphans and passes signals on.
func (c *container) isInit(p process) bool {
	isOfEngine := p.pid == c.init.pid && c.HostConfig.Init != nil && *c.HostConfig.Init
	return isOfEngine || inits.MatchString(p.program())
}

// isSettingUp reports whether the entrypoint of a database's image has yet to start the real server.
func (c *container) isSettingUp() bool {
	if len(c.servers) > 0 {
		return slices.ContainsFunc(c.servers, (*Server).isTemporary)
	}
	isEntrypoint := func(p process) bool {
		return p.isShell() && len(p.args) > 1 && strings.Contains(p.args[1], "entrypoint")
	}
	return slices.ContainsFunc(c.others, isEntrypoint) && c.has("/docker-entrypoint-initdb.d")
}

// isTemporary reports whether a script has started the server to set up its data. The official images and Bitnami's
// keep that server from the network, and linuxserver's gives it a file of statements.
func (s *Server) isTemporary() bool {
	hasScript := slices.ContainsFunc(s.container.others, process.isShell)
	hasInitFile := slices.ContainsFunc(s.process.args, func(arg string) bool { return strings.HasPrefix(arg, "--init-file=/tmp/") })
	return s.kind.method == Dump && hasScript && (!s.listeners.arePublic() || hasInitFile)
}

// choose sets the method. It may return errStarting.
func (s *Server) choose(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	s.Method, s.IsAlone = s.kind.method, s.checkAlone() == nil
	err := s.examine(limited)
	var found obstacle
	switch {
	case err == nil || ctx.Err() != nil:
	case limited.Err() != nil:
		return errStarting
	case errors.Is(err, command.ErrExited):
		found, err = "it has failed to list its tables", nil
	case errors.As(err, &found):
		err = nil
	}
	if found != "" {
		s.fallBack(found)
	}
	if err == nil {
		s.checkPause()
	}
	return err
}

// fallBack does without the dump. A server that has its data only in memory saves that when it stops.
func (s *Server) fallBack(why obstacle) {
	s.Method, s.Why = Pause, string(why)
	if s.kind.method == SaveFirst {
		s.Method = Stop
	}
}

// checkPause chooses a stop for files that a pause could catch half written.
func (s *Server) checkPause() {
	if s.kind.needsStop == nil {
		return
	}
	if why := s.kind.needsStop(s); why != "" {
		s.Method, s.Why = Stop, why
	}
}

func (s *Server) examine(ctx context.Context) error {
	if s.isTemporary() {
		return errTemporary
	}
	if err := s.connect(ctx); err != nil || s.kind.method != Dump {
		return err
	}
	if err := s.countTables(ctx); err != nil {
		return err
	}
	if err := s.findReplication(ctx); err != nil {
		return err
	}
	surveyed := s.kind.survey(ctx, s)
	scattered := s.checkOneDirectory()
	s.isInOneDir = scattered == nil
	return cmp.Or(surveyed, scattered, s.checkAlone(), s.checkDumper())
}

func (s *Server) countTables(ctx context.Context) (err error) {
	if s.kind.tables == nil {
		return nil
	}
	s.tableIDs, err = s.kind.tables(ctx, s)
	if err == nil {
		s.Tables = len(s.tableIDs)
	}
	return err
}

// Recount comes after the copies. It returns how many tables have existed ever since Find, which each copy must therefore
// have, or -1 if that is unknown.
func (s *Server) Recount(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	now := *s
	if s.Tables < 0 || now.countTables(ctx) != nil {
		return -1
	}
	slices.Sort(now.tableIDs)
	return lists.Count(s.tableIDs, func(id string) bool {
		_, exists := slices.BinarySearch(now.tableIDs, id)
		return exists
	})
}

// checkAlone returns an obstacle if something else in the container could write to the server during a load.
func (s *Server) checkAlone() error {
	c := s.container
	if len(c.servers) > 1 {
		return obstacle("its container runs another server too")
	}
	for _, p := range c.others {
		script := strings.TrimSpace(p.read("comm")) // supervisord's program is Python
		isHelper := p.isShell() || helpers.MatchString(p.program()) || script == "supervisord"
		if !c.isInit(p) && !isHelper {
			return obstacle(fmt.Sprintf("its container runs %.40q too", p.program()))
		}
	}
	if s.isTemporary() {
		return errTemporary
	}
	return nil
}

// checkOneDirectory returns an obstacle if a link or a mount puts a part of the data elsewhere, where a load would not put it.
func (s *Server) checkOneDirectory() error {
	if tablespaces, _ := s.container.list(path.Join(s.Dir, "pg_tblspc")); len(tablespaces) > 0 {
		return errElsewhere
	}
	entries, err := s.container.list(s.Dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Type() != fs.ModeSymlink || !s.Owns(entry.Name(), true) {
			continue
		}
		if _, err := s.container.list(path.Join(s.Dir, entry.Name())); err == nil { // it does not lead to a socket
			return errElsewhere
		}
	}
	for _, m := range s.container.Mounts {
		rest, isBelow := below(s.Dir, s.container.resolve(m.Destination))
		top, _, _ := strings.Cut(rest, "/")
		if isBelow && top != "." && s.Owns(top, true) {
			return errElsewhere
		}
	}
	return nil
}

const (
	errElsewhere obstacle = "a part of its data is outside its data directory"
	errTemporary obstacle = "it may be the temporary server of its entrypoint"
)
