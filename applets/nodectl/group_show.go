package nodectl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/node/change"
)

func describeSelector(r rollout.Revision) string {
	if r.Number == 0 { // of an orphaned group
		return ""
	}
	return cmp.Or(r.Selector.String(), "(all)")
}

func describeHeld(m rollout.Member) string {
	switch m.Revision {
	case 0:
		return "none"
	case -1:
		return "outdated"
	}
	return fmt.Sprint(m.Revision)
}

func describeMember(m rollout.Member) string {
	switch m.Standing {
	case rollout.Current:
		if m.Down {
			return "has revision " + describeHeld(m) + ", and is down"
		}
		return "has revision " + describeHeld(m)
	case rollout.Failed:
		return "failed: " + m.Reason
	case rollout.Offline:
		return "offline; it catches up when it returns"
	}
	return describeStanding(m)
}

func describeStanding(m rollout.Member) string {
	if m.Standing == rollout.Applying && !m.Selected {
		return "removing"
	}
	if m.Down && m.Standing != rollout.Offline {
		return string(m.Standing) + ",down"
	}
	return string(m.Standing)
}

func hasFailed(s rollout.Status) bool {
	return s.Halted() || slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Standing == rollout.Failed })
}

// reachedNoNode returns the error of a revision that runs nowhere.
func reachedNoNode(s rollout.Status) error {
	switch {
	case s.Problem == "":
		return nil
	case s.Phase == rollout.Orphaned:
		return fmt.Errorf("%s: %s", s.Name, s.Problem)
	}
	return fmt.Errorf("%s: %s; revision %d stays stored, and a node gets it when it returns or matches", s.Name, s.Problem, s.Target.Number)
}

// statuses falls back to one replica's copy, and then says so.
func (g groupVerbs) statuses(ctx *ucli.Context, store *clientv3.Client) ([]rollout.Status, error) {
	call, cancel := context.WithTimeout(ctx.Context, 5*time.Second)
	defer cancel()
	list, err := group.ListCurrent(call, store)
	if !local.NoQuorum(err) {
		return list, err
	}
	if list, err = group.List(ctx.Context, store); err == nil {
		_, _ = fmt.Fprintf(g.Err, "%s: cannot reach a quorum; this is one replica's copy, and may be stale\n", g.Name)
	}
	return list, err
}

func (g groupVerbs) list(ctx *ucli.Context) error {
	if err := ctl.WantOperands(ctx, 0, 0); err != nil {
		return err
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		list, err := g.statuses(ctx, store)
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		list = slices.DeleteFunc(list, rollout.Status.Gone)
		rows := [][]string{{"NAME", "SELECTOR", "PHASE", "STATUS"}}
		for _, s := range list {
			summary := s.Summary()
			if s.Phase == rollout.Orphaned {
				summary = s.Problem
			}
			rows = append(rows, []string{s.Name, describeSelector(s.Limits()), string(s.Phase), summary})
		}
		return ctl.PrintRows(g.Out, ctx, list, rows)
	})
}

func (g groupVerbs) status(ctx *ucli.Context, store *clientv3.Client, name string) error {
	list, err := g.statuses(ctx, store)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(s rollout.Status) bool { return s.Name == name })
	if i < 0 {
		return group.UnknownError(name)
	}
	s, asJSON := list[i], ctx.String("output") == "json"
	if ctx.Bool("wait") && !asJSON {
		return g.follow(ctx.Context, store, name, s.Target.Number)
	} else if ctx.Bool("wait") {
		if s, err = awaitRollout(ctx.Context, store, name, s.Target.Number, func(rollout.Status) {}, func(error) {}); err != nil {
			return err
		} else if hasFailed(s) || s.Problem != "" {
			g.Fail()
		}
	}
	if asJSON {
		return json.NewEncoder(g.Out).Encode(struct {
			rollout.Status
			Services []group.ServiceReport `json:"services,omitempty"`
		}{s, g.reports(ctx, store, s)})
	}
	g.say("%s: %s (%s)", name, s.Summary(), s.Phase)
	if s.Failure != nil {
		g.say("reason: %s", s.Failure.Reason)
	}
	if s.Problem != "" {
		g.say("problem: %s", s.Problem)
	}
	if limits := s.Limits(); s.Phase != rollout.Orphaned {
		g.say("selector %s; %d at a time; timeout %v; settle %v", describeSelector(limits), limits.Parallel, limits.Timeout, limits.Settle)
	}
	g.sayReports(g.reports(ctx, store, s))
	if len(s.Members) == 0 {
		return nil
	}
	rows := [][]string{{"NODE", "REVISION", "STATE", "REASON"}}
	for _, m := range s.Members {
		rows = append(rows, []string{m.Node, describeHeld(m), describeStanding(m), cmp.Or(m.Reason, m.Kept)})
	}
	defer g.warnOfNodes(ctx.Context, store, name)
	return ctl.PrintRows(g.Out, ctx, s, rows)
}

// warnOfNodes prints what is broken on a group's nodes: to have a revision is not yet to run it.
func (g groupVerbs) warnOfNodes(ctx context.Context, store *clientv3.Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	groups, _ := group.List(ctx, store) // the caller reports a store that is away
	nodes, _, _ := registry.List(ctx, store)
	i := slices.IndexFunc(groups, func(s rollout.Status) bool { return s.Name == name })
	if i < 0 {
		return
	}
	for _, n := range nodes {
		isMember := slices.ContainsFunc(groups[i].Members, func(m rollout.Member) bool { return m.Node == n.Name })
		if !isMember || n.Status == nil {
			continue
		}
		for _, problem := range n.Status.Problems {
			if mayConcern(problem, groups[i], groups) {
				g.warnf("%s: %s", n.Name, problem)
			}
		}
	}
}

// mayConcern also accepts a unit or a container whose name does not tell its group.
func mayConcern(problem string, own rollout.Status, all []rollout.Status) bool {
	if !strings.HasPrefix(problem, "workload ") && !strings.HasPrefix(problem, "service ") {
		return isAboutRuns(problem, own.Name)
	}
	return isAbout(problem, own) || !slices.ContainsFunc(all, func(s rollout.Status) bool { return isAbout(problem, s) })
}

func (g groupVerbs) history(ctx *ucli.Context, store *clientv3.Client, name string) error {
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	spec, state, err := c.History(name)
	if err != nil {
		return err
	}
	type entry struct {
		rollout.Revision
		Phase rollout.Phase `json:"phase"`
	}
	var entries []entry
	rows := [][]string{{"REVISION", "TIME", "AUTHOR", "SELECTOR", "CONFIG", "PHASE", "NOTE"}}
	for _, r := range spec.Revisions {
		phase := cmp.Or(state.Earlier[r.Number], "pending")
		if r.Is(state.Target) {
			phase = state.Phase
		}
		entries = append(entries, entry{r, phase})
		rows = append(rows, []string{
			fmt.Sprint(r.Number), r.Time.Format(time.RFC3339), r.Author, describeSelector(r), fmt.Sprintf("%.12s", cmp.Or(r.Digest, "(deleted)")), string(phase), r.Note,
		})
	}
	return ctl.PrintRows(g.Out, ctx, entries, rows)
}

func (g groupVerbs) document(ctx *ucli.Context, store *clientv3.Client, name string) error {
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	spec, _, err := c.History(name)
	if err != nil {
		return err
	}
	r := c.InEffect(name)
	if ctx.IsSet("revision") {
		r, _ = spec.Find(ctx.Int("revision"))
	}
	if r.Digest == "" {
		return fmt.Errorf("group %s has no such config; choose a --revision from 'nodectl group history %s'", name, name)
	}
	text, err := c.Written(ctx.Context, name, r)
	if err == nil {
		_, err = g.Out.Write(text)
	}
	return err
}

func (g groupVerbs) plan(ctx *ucli.Context, store *clientv3.Client, _ string) error {
	if err := ctl.Exclusive(ctx, "to", "file", "files-dir", "env-file", "profile", "selector"); err != nil {
		return err
	}
	from := g.fromFile
	if ctx.IsSet("to") {
		from = rollBack
	}
	c, d, err := g.draft(ctx, store, from)
	if err != nil {
		return err
	}
	p, err := c.Plan(ctx.Context, d)
	if err != nil {
		return err
	}
	lines, err := g.askForPlans(ctx.Context, c, d)
	if err != nil {
		return err
	}
	if err := g.showPlan(ctx, p, lines); err != nil {
		return err
	}
	return g.printLines(d.Group, lines, func(serviceStep) bool { return ctx.String("output") != "json" })
}

func (g groupVerbs) showPlan(ctx *ucli.Context, p group.Plan, lines []planLine) error {
	if ctx.String("output") == "json" {
		slices.SortStableFunc(lines, func(a, b planLine) int { return cmp.Compare(a.Node, b.Node) })
		return json.NewEncoder(g.Out).Encode(struct {
			Nodes    map[string][]string `json:"nodes"`
			Changes  []map[string]string `json:"changes"`
			Gained   []map[string]string `json:"gained"`
			Lost     []map[string]string `json:"lost"`
			Services []group.ServicePlan `json:"services,omitempty"`
			Plan     []planLine          `json:"plan,omitempty"`
		}{map[string][]string{"join": p.Join, "change": p.Change, "leave": p.Leave}, changeRows(p.Changes), changeRows(p.Gained), changeRows(p.Lost), p.Services, lines})
	}
	return g.printPlan(ctx, p)
}

func (g groupVerbs) printPlan(ctx *ucli.Context, p group.Plan) error {
	if len(p.Services) > 0 {
		return g.printServices(ctx, p)
	}
	if len(p.Join)+len(p.Change)+len(p.Leave) == 0 {
		return g.printChanges(ctx, p.Changes, true)
	}
	for _, part := range []struct {
		verb    string
		nodes   []string
		changes []change.Change
	}{{"join", p.Join, p.Gained}, {"change", p.Change, p.Changes}, {"leave", p.Leave, p.Lost}} {
		if len(part.nodes) == 0 {
			continue
		}
		g.say("nodes that %s: %s", part.verb, strings.Join(part.nodes, " "))
		if err := g.printChanges(ctx, part.changes, true); err != nil {
			return err
		}
	}
	return nil
}

func changeRows(changes []change.Change) []map[string]string {
	rows := []map[string]string{}
	for _, one := range changes {
		rows = append(rows, map[string]string{"path": one.Path, "old": one.Old.String(), "new": one.New.String()})
	}
	return rows
}

// printServices prints what will run where. The files are those of a config that the project replaces.
func (g groupVerbs) printServices(ctx *ucli.Context, p group.Plan) error {
	rows := [][]string{{"SERVICE", "NODES", "IMAGE", "CHANGE"}}
	for _, s := range p.Services {
		nodes := strings.Join(s.Nodes, ",")
		if s.Mode != "" {
			nodes += " (" + s.Mode + ")"
		}
		rows = append(rows, []string{s.Name, nodes, s.Image, cmp.Or(strings.Join(s.Changes, ", "), "none")})
	}
	if err := ctl.PrintRows(g.Out, ctx, p.Services, rows); err != nil || len(p.Changes) == 0 {
		return err
	}
	return g.printChanges(ctx, p.Changes, true)
}
