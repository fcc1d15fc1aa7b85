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

// A query is a request that has been checked.
type query struct {
	nodeapi.LogQuery
	lines int // how many of the newest
}

func checkQuery(request nodeapi.LogQuery) (query, error) {
	q := query{LogQuery: request, lines: defaultLines}
	for _, lines := range request.Lines { // the last counts
		q.lines = min(lines, allLines)
	}
	for _, unit := range q.Units {
		if err := service.CheckUnit(unit); err != nil {
			return q, invalid("%w", err)
		}
	}
	switch {
	case q.IsLong() && q.Project == "":
		return q, invalid("only a project has long logs")
	case q.lines < 0 || q.lines > maxLines && !q.IsLong():
		return q, invalid("a node sends 0 to %d lines, not %d", maxLines, q.lines)
	case len(q.Units) > maxUnits:
		return q, invalid("a request can name %d units", maxUnits)
	case len(q.Units) > 0 && q.Container+q.Project != "":
		return q, invalid("a request names units or a container, not both")
	case strings.ContainsAny(q.Container, "?#%") || strings.Count(q.Container, "/") > 1 || strings.HasPrefix(q.Container, "."):
		return q, invalid("%.80q is not the name of a container", q.Container)
	}
	return q, nil
}

func (s Server) logs(ctx context.Context, request nodeapi.LogQuery, out *response[entry]) error {
	q, err := checkQuery(request)
	if err != nil {
		return err
	}
	if q.Container != "" {
		q.Project, q.Services = workload.Node{Root: s.Root}.Replicated(ctx, q.Container)
	}
	if q.Project != "" {
		return s.mergeLogs(ctx, q, out)
	}
	open := openJournal
	if q.Container != "" {
		open = s.openContainerLog
	}
	source, err := open(ctx, q)
	if err != nil {
		return err
	}
	if err := s.copyEntries(source, q.Since, out); err != nil {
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
