package nodectl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/nodectl/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// This file asks the nodes of a Compose group what only they know: what a revision would run into, and whether all of it runs.

const foreseeTimeout = time.Minute

// A serviceProblem is a line of the response to foresee.
type serviceProblem struct {
	Service, Text string
	Fatal         bool
}

// A repairVerdict is the response to repair.
type repairVerdict struct{ Problem string }

func askAbout(c *group.Catalog, name, verb string, timeout time.Duration) fanout.Request {
	path := "/v1/groups/" + name + "/" + verb + "?timeout=" + url.QueryEscape(timeout.String())
	return fanout.Request{Access: c.Access, Method: http.MethodPost, Path: path, Timeout: timeout + time.Minute} // the node's own error says more
}

func (g groupVerbs) warnf(format string, args ...any) {
	_ = g.Out.Flush() // for the order of the lines
	_, _ = fmt.Fprintln(g.Err, oneLine("warning: "+fmt.Sprintf(format, args...)))
}

// foresee prints the nodes' warnings, and fails if a turn would. A node that cannot be asked guards its data in its turn.
func (g groupVerbs) foresee(ctx context.Context, c *group.Catalog, d group.Draft) error {
	outlines, err := c.Outlines(ctx, d)
	if err != nil {
		return err
	}
	request := askAbout(c, d.Group, "foresee", foreseeTimeout)
	request.Bodies = map[string][]byte{}
	var nodes []registry.Node
	for _, o := range outlines {
		nodes, request.Bodies[o.Node.Name] = append(nodes, o.Node), o.Request
	}
	found := map[serviceProblem][]string{} // with their nodes
	var problems []serviceProblem
	fanout.Run(ctx, request, nodes, fanout.Handler[serviceProblem]{
		Object: func(node string, p serviceProblem) {
			if found[p] == nil {
				problems = append(problems, p)
			}
			found[p] = append(found[p], node)
		},
		End: func(node string, err error) {
			if err != nil && !errors.Is(err, fanout.ErrNotFound) { // release 0.4.0
				g.warnf("%s: cannot ask what would fail there: %v", node, err)
			}
		},
	})
	var failures []string
	for _, p := range problems {
		line := strings.Join(slices.Compact(slices.Sorted(slices.Values(found[p]))), ", ") + ": service " + p.Service + " " + p.Text
		if p.Fatal {
			failures = append(failures, oneLine(line))
		} else {
			g.warnf("%s", line)
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("group %s would fail, and was left as it is:\n  %s", d.Group, strings.Join(failures, "\n  "))
	}
	return nil
}

// repair has the nodes that are online start what does not run, and fails unless all of it then does.
func (g groupVerbs) repair(ctx context.Context, store *clientv3.Client, c *group.Catalog, name string) error {
	statuses, err := group.List(ctx, store)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(statuses, func(s rollout.Status) bool { return s.Name == name && len(s.Target.Services) > 0 })
	if at < 0 {
		return nil
	}
	entries, _, err := registry.List(ctx, store)
	if err != nil {
		return err
	}
	var nodes []registry.Node
	for _, e := range entries {
		if e.Status != nil && slices.ContainsFunc(statuses[at].Members, func(m rollout.Member) bool { return m.Node == e.Name && m.Standing == rollout.Current }) {
			nodes = append(nodes, e.Node)
		}
	}
	var failures []string
	allAsked := true
	fanout.Run(ctx, askAbout(c, name, "repair", statuses[at].Target.Timeout), nodes, fanout.Handler[repairVerdict]{
		Object: func(node string, v repairVerdict) {
			if v.Problem != "" {
				failures = append(failures, oneLine(node+": "+v.Problem))
			}
		},
		End: func(node string, err error) {
			allAsked = allAsked && err == nil
			if err != nil && !errors.Is(err, fanout.ErrNotFound) { // release 0.4.0
				g.warnf("%s: cannot ask whether its services run: %v", node, err)
			}
		},
	})
	if !allAsked {
		failures = append(failures, reportedBy(entries, nodes, name)...)
	}
	if len(failures) > 0 {
		slices.Sort(failures)
		return fmt.Errorf("not all of group %s runs:\n  %s", name, strings.Join(failures, "\n  "))
	}
	return nil
}

// reportedBy returns what some nodes have last told the store about a group's services.
func reportedBy(entries []registry.Entry, nodes []registry.Node, name string) (problems []string) {
	for _, e := range entries {
		if !slices.ContainsFunc(nodes, func(n registry.Node) bool { return n.Name == e.Name }) {
			continue
		}
		for _, problem := range e.Status.Problems {
			if strings.HasPrefix(problem, "workload "+name+"/") || strings.HasPrefix(problem, "workload "+name+"-") {
				problems = append(problems, oneLine(e.Name+": "+problem))
			}
		}
	}
	return problems
}
