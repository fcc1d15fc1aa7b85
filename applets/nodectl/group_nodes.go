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

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// This file asks the nodes of a Compose group what only they know: what a revision would run into, and whether all of it runs.

const (
	foreseeTimeout = time.Minute
	// lockPatience is how long a lock may be on its way between nodes.
	lockPatience = 30 * time.Second
	// revertPatience is how long a command waits to see the services work again after a revert.
	revertPatience = 30 * time.Second
)

// A serviceProblem is a line of the response to foresee.
type serviceProblem struct {
	Service string      `json:"service"`
	Text    string      `json:"text"`
	Fatal   bool        `json:"fatal,omitempty"`
	Step    serviceStep `json:"step,omitzero"`
	Output  string      `json:"output,omitempty"`
}

func (p serviceProblem) sentence() string { return "service " + p.Service + " " + p.Text }

// A planLine is a step, a warning or a refusal of one node.
type planLine struct {
	Node string `json:"node"`
	serviceProblem
}

// A serviceStep with an Action makes its line a step of the node's plan.
type serviceStep struct {
	Action       string     `json:"action"`
	Downtime     bool       `json:"downtime,omitempty"`
	Irreversible string     `json:"irreversible,omitempty"`
	Data         []stepData `json:"data,omitempty"`
}

// lacksData reports whether the service has volumes or directories, and has written to none.
func (s serviceStep) lacksData() bool {
	own := slices.DeleteFunc(slices.Clone(s.Data), func(d stepData) bool { return d.ReadOnly })
	return len(own) > 0 && !slices.ContainsFunc(own, func(d stepData) bool { return d.Written })
}

// stepData is a volume or a directory of a step's service.
type stepData struct {
	Name     string `json:"name"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"readOnly,omitempty"`
	Written  bool   `json:"written,omitempty"`
}

// A repairVerdict is the response to repair.
type repairVerdict struct {
	Problem string
	Notes   []string        // what a revert has left
	Locks   map[string]bool // whether the node runs their services
}

func askAbout(c *group.Catalog, name, verb string, timeout time.Duration) fanout.Request {
	path := "/v1/groups/" + name + "/" + verb + "?timeout=" + url.QueryEscape(timeout.String())
	return fanout.Request{Access: c.Access, Method: http.MethodPost, Path: path, Timeout: timeout + time.Minute} // the node's own error says more
}

func (g groupVerbs) warnf(format string, args ...any) {
	defer g.lockOutput()()
	_ = g.Out.Flush() // for the order of the lines
	_, _ = fmt.Fprintln(g.Err, ctl.OneLine("warning: "+g.reword(fmt.Sprintf(format, args...))))
}

func explainRefusal(err error) error {
	if errors.Is(err, fanout.ErrNotFound) {
		return errors.New("its release is older than 0.5.0, and neither guards data nor repairs services")
	}
	return err
}

// foresee prints the nodes' warnings and the steps that cannot be undone, and fails if a turn would. A node that cannot be asked guards its data in its turn.
func (g groupVerbs) foresee(ctx context.Context, c *group.Catalog, d group.Draft) error {
	return g.foreseeSteps(ctx, c, d, func(s serviceStep) bool { return s.Irreversible != "" })
}

func (g groupVerbs) foreseeSteps(ctx context.Context, c *group.Catalog, d group.Draft, shows func(serviceStep) bool) error {
	lines, err := g.askForPlans(ctx, c, d)
	if err != nil {
		return err
	}
	return g.printLines(d.Group, lines, shows)
}

// askForPlans also limits the group's next revision to the irreversible steps that it returns.
func (g groupVerbs) askForPlans(ctx context.Context, c *group.Catalog, d group.Draft) (lines []planLine, err error) {
	outlines, err := c.Outlines(ctx, d)
	if err != nil {
		return nil, err
	}
	request := askAbout(c, d.Group, "foresee", foreseeTimeout)
	request.Bodies = map[string][]byte{}
	var nodes []registry.Node
	var unasked []string
	for _, o := range outlines {
		if o.Request == nil {
			unasked = append(unasked, o.Node.Name)
			continue
		}
		nodes, request.Bodies[o.Node.Name] = append(nodes, o.Node), o.Request
	}
	if len(unasked) > 0 {
		g.warnf("%s: down, so it is not known what would fail there, or which written files a service would leave behind", strings.Join(unasked, ", "))
	}
	agreed := map[string][]string{}
	for _, n := range nodes {
		agreed[n.Name] = nil
	}
	fanout.Run(ctx, request, nodes, fanout.Handler[serviceProblem]{
		Object: func(node string, p serviceProblem) {
			lines = append(lines, planLine{node, p})
			if p.Step.Irreversible != "" {
				agreed[node] = append(agreed[node], p.Service)
			}
		},
		End: func(node string, err error) {
			if err != nil {
				delete(agreed, node)
				unasked = append(unasked, node)
				g.warnf("%s: cannot ask what would fail there: %v", node, explainRefusal(err))
			}
		},
	})
	c.Agree(d.Group, agreed)
	return lines, c.CheckUnasked(ctx, d, unasked)
}

// printLines prints once what several nodes have said, and returns their refusals.
func (g groupVerbs) printLines(name string, lines []planLine, shows func(serviceStep) bool) error {
	nodes := map[string][]string{} // by sentence
	var distinct []planLine
	for _, p := range lines {
		if nodes[p.sentence()] == nil {
			distinct = append(distinct, p)
		}
		nodes[p.sentence()] = append(nodes[p.sentence()], p.Node)
	}
	var failures []string
	for _, p := range distinct {
		line := strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes[p.sentence()]))), ", ") + ": " + p.sentence()
		switch {
		case p.Fatal:
			failures = append(failures, ctl.OneLine(line))
		case p.Step.Action == "":
			g.warnf("%s", line)
		case shows(p.Step):
			g.say("%s", line)
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("group %s would fail, and was left as it is:\n  %s", name, strings.Join(failures, "\n  "))
	}
	return nil
}

// removeImages follows a deletion. A node on which no revision has succeeded gets no turn for that, and has kept its
// images for the next attempt.
func (g groupVerbs) removeImages(ctx context.Context, c *group.Catalog, name string) {
	fanout.Run(ctx, askAbout(c, name, "repair", revertPatience), c.FormerNodes(name), fanout.Handler[repairVerdict]{
		Object: func(string, repairVerdict) {},
		End: func(node string, err error) {
			if err != nil {
				g.warnf("%s: cannot remove the group's images: %v", node, err)
			}
		},
	})
}

// repair has the nodes that are online start what does not run, and fails unless all of it then does.
func (g groupVerbs) repair(ctx context.Context, store *clientv3.Client, c *group.Catalog, name string) error {
	for began := time.Now(); ; {
		failures, idle, err := g.repairOnce(ctx, store, c, name)
		if err != nil {
			return err
		}
		if len(failures) == 0 && len(idle) > 0 && time.Since(began) < lockPatience {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Second):
				continue
			}
		}
		for _, lock := range idle {
			failures = append(failures, "no node runs the services of the lock "+lock+"; see 'nodectl locks'")
		}
		if len(failures) == 0 {
			return nil
		}
		return fmt.Errorf("not all of group %s runs:\n  %s", name, strings.Join(slices.Sorted(slices.Values(failures)), "\n  "))
	}
}

// repairOnce also returns the locks whose services run nowhere.
func (g groupVerbs) repairOnce(ctx context.Context, store *clientv3.Client, c *group.Catalog, name string) (failures, idle []string, err error) {
	statuses, err := group.ListCurrent(ctx, store)
	if err != nil {
		return nil, nil, err
	}
	at := slices.IndexFunc(statuses, func(s rollout.Status) bool { return s.Name == name && len(s.Target.Services) > 0 })
	if at < 0 {
		return nil, nil, nil
	}
	entries, _, err := registry.List(ctx, store)
	if err != nil {
		return nil, nil, err
	}
	var nodes []registry.Node
	reported := map[string][]string{} // what each has last told the store
	for _, e := range entries {
		if e.Status != nil && slices.ContainsFunc(statuses[at].Members, func(m rollout.Member) bool { return m.Node == e.Name && m.Standing == rollout.Current }) {
			nodes, reported[e.Name] = append(nodes, e.Node), e.Status.Problems
		}
	}
	timeout := statuses[at].Target.Timeout
	if statuses[at].Halted() { // the command fails in any case
		timeout = min(timeout, revertPatience)
	}
	runs, allAsked := map[string]bool{}, true
	fanout.Run(ctx, askAbout(c, name, "repair", timeout), nodes, fanout.Handler[repairVerdict]{
		Object: func(node string, v repairVerdict) {
			if v.Problem != "" {
				failures = append(failures, ctl.OneLine(node+": "+v.Problem))
			}
			for _, note := range v.Notes {
				g.warnf("%s: %s", node, note)
			}
			for lock, here := range v.Locks {
				runs[lock] = runs[lock] || here
			}
		},
		End: func(node string, err error) {
			if err == nil {
				return
			}
			allAsked = false
			g.warnf("%s: cannot ask whether its services run: %v", node, explainRefusal(err))
			for _, problem := range reported[node] {
				if strings.HasPrefix(problem, "workload ") && isAbout(problem, statuses[at]) {
					failures = append(failures, ctl.OneLine(node+": "+problem))
				}
			}
		},
	})
	for lock, somewhere := range runs {
		if !somewhere && allAsked {
			idle = append(idle, lock)
		}
	}
	return failures, idle, nil
}

// isAbout knows a group's containers only by their default names.
func isAbout(problem string, s rollout.Status) bool {
	topic, _, _ := strings.Cut(problem, ":")
	subject := topic[strings.LastIndexAny(topic, " (")+1:] // of "workload NAME", or of "service NAME (CONTAINER:PORT)"
	for _, service := range slices.Concat(s.Target.Services, s.Stable.Services) {
		isContainer := strings.TrimRight(subject, "0123456789") == s.Name+"-"+service.Name+"-"
		if isContainer || subject == s.Name+"/"+service.Name {
			return true
		}
	}
	return false
}
