package inspect

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/portrange"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/privateport"
)

func (s Server) containers(ctx context.Context, q nodeapi.ContainerQuery) ([]nodeapi.Container, error) {
	if !boxconn.InUse(s.Root) {
		return nil, nil
	}
	boxd, err := boxconn.Client(s.Root)
	if err != nil {
		return nil, err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	list, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: q.All})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	return lists.Map(list.Items, summarize), nil
}

func summarize(c container.Summary) nodeapi.Container {
	s := nodeapi.Container{ID: c.ID, Image: c.Image, State: string(c.State), Status: c.Status, Created: time.Unix(c.Created, 0).UTC(), Ports: []string{}}
	if len(c.Names) > 0 {
		s.Name = strings.TrimPrefix(c.Names[0], "/")
	}
	split := func(p container.PortSummary) (container.PortSummary, uint16) { // the ports of a range have the same offset
		return container.PortSummary{IP: p.IP, Type: p.Type, PrivatePort: p.PrivatePort - p.PublicPort}, p.PublicPort
	}
	for _, r := range portrange.Join(c.Ports, split) {
		p, last := c.Ports[r.First], c.Ports[r.Last]
		public, private := fmt.Sprint(p.PublicPort), fmt.Sprint(p.PrivatePort)
		if r.First != r.Last {
			public, private = fmt.Sprint(public, "-", last.PublicPort), fmt.Sprint(private, "-", last.PrivatePort)
		}
		if p.IP == privateport.Address() {
			s.Ports = append(s.Ports, fmt.Sprintf("private:%s->%s/%s", public, private, p.Type))
		} else if p.PublicPort != 0 {
			s.Ports = append(s.Ports, fmt.Sprintf("%s->%s/%s", net.JoinHostPort(p.IP.String(), public), private, p.Type))
		}
	}
	slices.Sort(s.Ports)
	return s
}

// openContainerLog fails with the status 404 if the node has no container of that name.
func (s Server) openContainerLog(ctx context.Context, q query) (logSource, error) {
	missing := statusError{http.StatusNotFound, errcode.NotFound.Mark(fmt.Errorf("no container is named %q", q.Container))}
	names, err := workload.Node{Root: s.Root}.Containers(ctx, q.Container)
	switch {
	case err != nil:
		return logSource{}, err
	case len(names) == 0:
		return logSource{}, missing
	}
	boxd, err := boxconn.Client(s.Root)
	if err != nil {
		return logSource{}, err
	}
	context.AfterFunc(ctx, func() { _ = boxd.Close() }) // idle connections
	source, err := openLogOf(ctx, boxd, names[0], q)
	if errdefs.IsNotFound(err) {
		return logSource{}, missing
	}
	return source, err
}

func openLogOf(ctx context.Context, boxd *client.Client, id string, q query) (logSource, error) {
	found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil {
		return logSource{}, fmt.Errorf("cannot find the container: %w", err)
	}
	options := client.ContainerLogsOptions{Tail: strconv.Itoa(q.lines), Follow: q.Follow}
	if q.lines == allLines {
		options.Tail = "all"
	}
	if q.lines == allLines && !q.Since.IsZero() {
		options.Since = q.Since.Format(time.RFC3339Nano)
	}
	lines, err := servicelog.Open(ctx, boxd, found.Container, options)
	if err != nil {
		return logSource{}, fmt.Errorf("cannot read the container's log: %w", err)
	}
	return logSource{lines, func(line []byte) entry { return parseContainerLine(q.Container, string(line)) }}, nil
}

func parseContainerLine(source, line string) entry {
	stamp, message, _ := strings.Cut(line, " ")
	at, err := time.Parse(time.RFC3339Nano, stamp)
	if err != nil {
		at, message = time.Now(), line
	}
	return entry{Time: at.UTC(), Source: source, Message: message}
}
