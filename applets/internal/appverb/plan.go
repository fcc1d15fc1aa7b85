package appverb

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// printPlan prints what will run where. The files are those of a config for nodes.
func (c *Command) printPlan(ctx *ucli.Context, planned *apps.Change) error {
	p := planned.Config
	if len(planned.Services) > 0 {
		if err := c.printServices(ctx, planned); err != nil || len(p.Changes) == 0 {
			return err
		}
		return ctl.PrintChanges(c.Call, ctx, p.Changes, true)
	}
	if len(p.Join)+len(p.Change)+len(p.Leave) == 0 {
		return ctl.PrintChanges(c.Call, ctx, p.Changes, true)
	}
	for _, part := range []struct {
		verb    string
		nodes   []string
		changes []change.Change
	}{{"join", p.Join, p.Gained}, {"change", p.Change, p.Changes}, {"leave", p.Leave, p.Lost}} {
		if len(part.nodes) == 0 {
			continue
		}
		c.Sayf("nodes that %s: %s", part.verb, series.Brief(part.nodes, 16, " "))
		if err := ctl.PrintChanges(c.Call, ctx, part.changes, true); err != nil {
			return err
		}
	}
	return nil
}

func (c *Command) printServices(ctx *ucli.Context, planned *apps.Change) error {
	rows := [][]string{{"SERVICE", "NODES", "IMAGE", "CHANGE"}}
	for _, s := range planned.Services {
		nodes := ctl.NodesCell(s.Nodes)
		if s.Mode != "" {
			nodes += " (" + s.Mode + ")"
		}
		rows = append(rows, []string{s.Name, nodes, s.Image, cmp.Or(strings.Join(s.Changes, ", "), "none")})
	}
	return ctl.PrintRows(c.Out, ctx, planned.Services, rows)
}

// PrintPlanAsJSON takes the plan of a dry run.
func (c *Command) PrintPlanAsJSON(planned *apps.Change) error {
	p := planned.Config
	risks, notes := planned.RiskTexts(c.Words), slices.Concat(planned.Notes(), planned.NoteTexts(c.Words))
	return json.NewEncoder(c.Out).Encode(struct {
		Nodes    map[string][]string `json:"nodes"`
		Changes  []map[string]string `json:"changes"`
		Gained   []map[string]string `json:"gained"`
		Lost     []map[string]string `json:"lost"`
		Services []plan.ServicePlan  `json:"services,omitempty"`
		Plan     []plan.Line         `json:"plan,omitempty"`
		Risks    []string            `json:"risks,omitempty"`
		Notes    []string            `json:"notes,omitempty"`
	}{
		map[string][]string{"join": p.Join, "change": p.Change, "leave": p.Leave},
		ctl.ChangeRows(p.Changes), ctl.ChangeRows(p.Gained), ctl.ChangeRows(p.Lost), planned.Services, planned.Lines, risks, notes,
	})
}
