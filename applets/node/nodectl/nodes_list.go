package nodectl

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file chooses the nodes of `nodectl nodes`, and makes its text.

// manyNodes is how long a list must be to end with a count.
const manyNodes = 20

func nodesFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "only the nodes with `LABELS` such as role=web,zone!=a; may be repeated (default: all)"},
		&ucli.BoolFlag{Name: "behind", Usage: "only the nodes that lack the newest release, or a revision of a group"},
		&ucli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "print only the names"},
		&ucli.BoolFlag{Name: "summary", Usage: "count the nodes by version and status"},
		&ucli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "print the list again whenever it changes"},
		ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(5 * time.Second),
	}
}

// A nodeView is what the options ask for.
type nodeView struct {
	ctx      *ucli.Context
	selector rollout.Selector
}

func newNodeView(ctx *ucli.Context) (nodeView, error) {
	if err := ctl.Exclusive(ctx, "quiet", "summary"); err != nil {
		return nodeView{}, err
	}
	selector, err := rollout.ParseSelector(ctx.String("selector"))
	if err != nil {
		return nodeView{}, cli.Usagef("%w", err)
	}
	if ctx.IsSet("selector") && len(selector) == 0 { // a script's unset variable must not name all nodes
		return nodeView{}, cli.Usagef("--selector needs a label; leave it out for all nodes")
	}
	return nodeView{ctx: ctx, selector: selector}, nil
}

// render returns "" for a cluster that could not be read.
func (v nodeView) render(cluster overview.Cluster, groups []rollout.Status) (string, error) {
	if cluster.Nodes == nil {
		return "", nil
	}
	nodes, problems := v.choose(cluster.WithLags(groups), cluster.Problems(groups))
	var text bytes.Buffer
	var err error
	notes := lagLines(nodes) + upgradeLines(cluster)
	switch {
	case v.ctx.Bool("quiet"):
		names, rows := []string{}, [][]string{}
		for _, n := range nodes {
			names, rows = append(names, n.Name), append(rows, []string{n.Name})
		}
		err, notes = ctl.PrintRows(&text, v.ctx, names, rows), ""
	case v.ctx.Bool("summary"):
		counts := overview.Summarize(nodes)
		err = ctl.PrintRows(&text, v.ctx, counts, summaryRows(counts))
		notes += problemCount(problems)
	default:
		err = ctl.PrintRows(&text, v.ctx, nodes, nodeRows(nodes), "LABELS")
		notes = problemLines(problems) + noteLines(nodes) + notes + nodeCount(nodes)
	}
	if notes != "" && v.ctx.String("output") != "json" {
		text.WriteString("\n" + notes)
	}
	return text.String(), err
}

// choose keeps the problems that are not about another node.
func (v nodeView) choose(all []overview.Node, problems []overview.Problem) ([]overview.Node, []overview.Problem) {
	chosen, isLeftOut := []overview.Node{}, map[string]bool{}
	for _, n := range all {
		isTooCurrent := v.ctx.Bool("behind") && len(n.Behind) == 0
		if isTooCurrent || !v.selector.Matches(n.Facts()) {
			isLeftOut[n.Name] = true
			continue
		}
		chosen = append(chosen, n)
	}
	return chosen, slices.DeleteFunc(problems, func(p overview.Problem) bool { return isLeftOut[p.Node] })
}

func nodeRows(nodes []overview.Node) [][]string {
	hasTunnel := slices.ContainsFunc(nodes, func(n overview.Node) bool { return n.Tunnel != "" })
	rows := [][]string{{"NAME", "ADDRESS", "STATUS", "STORE", "VERSION", "UPDATE", "LABELS"}}
	if hasTunnel { // last, because scripts count the columns
		rows[0] = append(rows[0], "TUNNEL")
	}
	for _, n := range nodes {
		row := []string{n.Name, n.Address.String(), n.State(), string(n.Store), n.Version, updateCell(n.Status), n.Labels.String()}
		if hasTunnel {
			row = append(row, string(n.Tunnel))
		}
		rows = append(rows, row)
	}
	return rows
}

// updateCell prefers a pin to the states in which the updater does nothing.
func updateCell(s *registry.Status) string {
	if s == nil {
		return ""
	}
	if s.Pin != "" && (s.Update == "idle" || s.Update == "unconfigured") {
		return "pinned:" + s.Pin
	}
	return s.Update
}

func summaryRows(counts []overview.Count) [][]string {
	rows := [][]string{{"VERSION", "STATUS", "NODES", "NAMES"}}
	for _, c := range counts {
		rows = append(rows, []string{c.Version, c.State, strconv.Itoa(c.Count), ctl.NodesCell(c.Names)})
	}
	return rows
}

// lagLines has one line for all nodes that are behind for the same reason.
func lagLines(nodes []overview.Node) string {
	const named = 3
	var lags []overview.Lag
	names := map[overview.Lag][]string{}
	for _, n := range nodes {
		for _, lag := range n.Behind {
			if names[lag] == nil {
				lags = append(lags, lag)
			}
			names[lag] = append(names[lag], n.Name)
		}
	}
	var lines strings.Builder
	for _, lag := range lags {
		lines.WriteString(ctl.OneLine(series.Brief(names[lag], named, ", ")+": "+lag.String()) + "\n")
	}
	return lines.String()
}

func upgradeLines(cluster overview.Cluster) (lines string) {
	for _, status := range cluster.Upgrades.Statuses() {
		if !status.IsComplete() {
			lines += ctl.OneLine("upgrade: "+status.Summary) + "\n"
		}
	}
	return lines
}

func noteLines(nodes []overview.Node) string {
	var lines strings.Builder
	for _, n := range nodes {
		for _, note := range nodeNotes(n) {
			lines.WriteString(ctl.OneLine(n.Name+": "+note) + "\n")
		}
	}
	return lines.String()
}

// nodeNotes returns the lines about a node that follow the table and the problems.
func nodeNotes(n overview.Node) (notes []string) {
	if !n.LastSeen.IsZero() {
		notes = append(notes, "last seen "+n.LastSeen.UTC().Format(time.RFC3339))
	}
	for _, by := range n.DrainedBy {
		if by == registry.ByOperator {
			notes = append(notes, n.Drain+" until 'nodectl undrain "+n.Name+"'")
		} else {
			notes = append(notes, n.Drain+" for its "+by)
		}
	}
	if n.Lost && n.Status == nil {
		notes = append(notes, "its replica was lost before a restore; a new node may take its name or address, or 'nodectl remove' it")
	}
	if n.Leaving {
		notes = append(notes, "its removal is unfinished; repeat 'nodectl remove'")
	}
	return notes
}

// nodeCount names no status, because scripts count the lines that have one.
func nodeCount(nodes []overview.Node) string {
	if len(nodes) < manyNodes {
		return ""
	}
	current := slices.DeleteFunc(slices.Clone(nodes), func(n overview.Node) bool { return len(n.Behind) > 0 })
	return fmt.Sprintf("%d nodes, %d behind; --summary counts them by version and status\n", len(nodes), len(nodes)-len(current))
}

func problemCount(problems []overview.Problem) string {
	if len(problems) == 0 {
		return ""
	}
	return fmt.Sprintf("problems and warnings: %d; see 'nodectl problems'\n", len(problems))
}
