package inspect

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	defaultLines = 100
	maxLines     = 10_000
	allLines     = math.MaxInt32
	maxUnits     = 16
)

type entry = nodeapi.LogEntry

// A query selects entries of the journal or, if it names a container, of that container.
type query struct {
	units     []string
	container string
	project   string   // a Compose project instead
	services  []string // of that; empty for all
	lines     int      // how many of the newest
	isLong    bool     // the lines count for each container of a project, however many that makes
	since     time.Time
	follow    bool
}

func checkQuery(request nodeapi.LogQuery) (query, error) {
	q := query{
		units: request.Units, container: request.Container, project: request.Project, services: request.Services,
		lines: defaultLines, isLong: request.IsLong(), since: request.Since, follow: request.Follow,
	}
	for _, lines := range request.Lines { // the last counts
		q.lines = min(lines, allLines)
	}
	for _, unit := range q.units {
		if err := service.CheckUnit(unit); err != nil {
			return q, invalid("%w", err)
		}
	}
	switch {
	case q.isLong && q.project == "":
		return q, invalid("only a project has long logs")
	case q.lines < 0 || q.lines > maxLines && !q.isLong:
		return q, invalid("a node sends 0 to %d lines, not %d", maxLines, q.lines)
	case len(q.units) > maxUnits:
		return q, invalid("a request can name %d units", maxUnits)
	case len(q.units) > 0 && q.container+q.project != "":
		return q, invalid("a request names units or a container, not both")
	case strings.ContainsAny(q.container, "?#%") || strings.Count(q.container, "/") > 1 || strings.HasPrefix(q.container, "."):
		return q, invalid("%.80q is not the name of a container", q.container)
	}
	return q, nil
}

func (s Server) logs(ctx context.Context, request nodeapi.LogQuery, out *response[entry]) error {
	q, err := checkQuery(request)
	if err != nil {
		return err
	}
	if q.container != "" {
		q.project, q.services = workload.Node{Root: s.Root}.Replicated(ctx, q.container)
	}
	if q.project != "" {
		return s.mergeLogs(ctx, q, out)
	}
	open := openJournal
	if q.container != "" {
		open = s.openContainerLog
	}
	source, err := open(ctx, q)
	if err != nil {
		return err
	}
	if err := s.copyEntries(source, q.since, out); err != nil {
		_ = source.Close() // it reports that it was cut short
		return err
	}
	return source.Close()
}

// A logSource has an entry on each line. Close reports whether it was complete.
type logSource struct {
	io.ReadCloser
	parse func(line []byte) entry
}

func (s Server) copyEntries(source logSource, since time.Time, out *response[entry]) error {
	if err := out.start(); err != nil {
		return err
	}
	return readEntries(source, since, s.Root.Redactors(), out.send)
}

// readEntries redacts them.
func readEntries(source logSource, since time.Time, redactors func() *strings.Replacer, send func(entry) error) error {
	var redactor *strings.Replacer
	for lines := bufio.NewReader(source); ; {
		buffered, _ := lines.Peek(lines.Buffered())     // which does not read
		wasRead := bytes.IndexByte(buffered, '\n') >= 0 // and so is older than the last look at the secrets
		line, err := servicelog.ReadLine(lines)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		e := source.parse(line)
		if !wasRead {
			redactor = redactors()
		}
		if e.Time.Before(since) {
			continue
		}
		e.Message = servicelog.Truncate(redactor.Replace(e.Message))
		if err := send(e); err != nil {
			return err
		}
	}
}
