package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// rescan is how soon a request that follows finds a new or restarted container.
const rescan = 500 * time.Millisecond

// A merger sends the logs of a project's containers, or of a service's replicas, in one response.
type merger struct {
	Server
	query query
	boxd  *client.Client
	out   *response[entry]

	mu   sync.Mutex           // also for out
	last map[string]time.Time // of the newest entry that was read, by the container's ID
	open map[string]bool      // likewise
}

func (s Server) mergeLogs(ctx context.Context, q query, out *response[entry]) error {
	if !boxconn.InUse(s.Root) {
		return nil
	}
	boxd, err := boxconn.Client(s.Root)
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	m := &merger{Server: s, query: q, boxd: boxd, out: out, last: map[string]time.Time{}, open: map[string]bool{}}
	if err := m.sendPast(ctx); err != nil || !q.Follow {
		return err
	}
	return m.follow(ctx)
}

// A member is a container of the project.
type member struct {
	container.Summary
	redactors func() *strings.Replacer // which are younger than the container, and so know its variables
}

func (m *merger) list(ctx context.Context) (all []member, err error) {
	filters := client.Filters{}.Add("label", "com.docker.compose.project="+m.query.Project)
	found, err := m.boxd.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	redactors := m.Root.Redactors()
	for _, c := range found.Items {
		if m.isNamed(c.Labels[condition.ServiceLabel]) && c.Labels[condition.OneOffLabel] != "True" {
			all = append(all, member{c, redactors})
		}
	}
	return all, nil
}

func (m *merger) isNamed(service string) bool {
	return len(m.query.Services) == 0 || slices.Contains(m.query.Services, service)
}

// sendPast sends the newest entries of each container, and of the containers that were removed.
func (m *merger) sendPast(ctx context.Context) error {
	began := time.Now()
	all, err := m.list(ctx)
	if err != nil {
		return err
	}
	if m.query.IsLong() && int64(m.query.lines)*int64(len(all)) > maxLines {
		return m.streamPast(ctx, all, began)
	}
	var past []entry
	present := shown{ids: map[string]bool{}, lines: map[string]int{}}
	for _, c := range all {
		entries, err := m.excerpt(ctx, c, min(m.query.lines, maxLines/len(all)))
		if err != nil {
			return err
		}
		past = append(past, entries...)
		service := c.Labels[condition.ServiceLabel]
		present.ids[c.ID] = len(entries) > 0
		present.lines[service] = max(present.lines[service], len(entries))
		m.last[c.ID] = cmp.Or(m.last[c.ID], began)
	}
	past = append(m.removedEntries(present), past...) // AFTER the others were read, so that none is missed during a deploy
	sortByTime(past)
	if err := m.out.sendAll(past); err != nil {
		return err
	}
	return m.out.start()
}

// excerpt returns the newest entries of a container. It reads further back if corebox's own requests have filled them.
func (m *merger) excerpt(ctx context.Context, c member, limit int) ([]entry, error) {
	var excerpt httpprobe.Excerpt[entry]
	for _, lines := range []int{limit, httpprobe.SearchedLines} {
		excerpt = httpprobe.Excerpt[entry]{Limit: limit, Text: func(e entry) string { return e.Message }}
		err := m.read(ctx, c, query{lines: lines, Since: m.query.Since}, func(e entry) error {
			excerpt.Add(e)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !excerpt.IsShort() {
			break
		}
	}
	return excerpt.Lines(), nil
}

func (m *merger) follow(ctx context.Context) error {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	statuses := map[string]string{} // with which each container was last opened
	for {
		all, err := m.list(ctx)
		if err != nil {
			return err
		}
		m.mu.Lock()
		for _, c := range all {
			hasNoNews := c.State == container.StateExited && statuses[c.ID] == c.Status
			if m.open[c.ID] || hasNoNews {
				continue
			}
			m.open[c.ID], statuses[c.ID] = true, c.Status
			q := query{lines: maxLines, Since: m.last[c.ID].Add(time.Nanosecond), Follow: true}
			readers.Go(func() {
				if err := m.read(ctx, c, q, m.out.send); err != nil {
					cancel(err)
				}
				m.mu.Lock()
				defer m.mu.Unlock()
				delete(m.open, c.ID)
			})
		}
		m.mu.Unlock()
		if !clock.Sleep(ctx, rescan) {
			return context.Cause(ctx)
		}
	}
}

// read calls each under the mutex.
func (m *merger) read(ctx context.Context, c member, q query, each func(entry) error) error {
	return m.readUnlocked(ctx, c, q, func(e entry) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.last[c.ID] = e.Time
		return each(e)
	})
}

// readUnlocked skips a container that a deploy has just removed, or that keeps no log.
func (m *merger) readUnlocked(ctx context.Context, c member, q query, each func(entry) error) error {
	q.Container = c.Labels[condition.ServiceLabel] + "-" + c.Labels[condition.NumberLabel]
	source, err := openLogOf(ctx, m.boxd, c.ID, q)
	if errdefs.IsNotFound(err) || errdefs.IsConflict(err) || errdefs.IsNotImplemented(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // it was only read
	return readEntries(source, q.Since, c.redactors, each)
}
