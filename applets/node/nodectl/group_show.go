package nodectl

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func describeHeld(m rollout.Member) string {
	switch m.Revision {
	case 0:
		return "none"
	case -1:
		return "outdated"
	}
	return fmt.Sprint(m.Revision)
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

// statuses falls back to one replica's copy, and then says so.
func (g groupVerbs) statuses(ctx *ucli.Context, store *clientv3.Client) ([]rollout.Status, error) {
	call, cancel := context.WithTimeout(ctx.Context, 5*time.Second)
	defer cancel()
	list, err := records.ListCurrent(call, store)
	if !local.NoQuorum(err) {
		return list, err
	}
	if list, err = records.List(ctx.Context, store); err == nil {
		_, _ = fmt.Fprintf(g.Err, "%s: cannot reach a quorum; this is one replica's copy, and may be stale\n", g.Name)
	}
	return list, err
}

func (g groupVerbs) list(ctx *ucli.Context) error {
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
			rows = append(rows, []string{s.Name, appverb.DescribeSelector(s.Limits()), string(s.Phase), summary})
		}
		return ctl.PrintRows(g.Out, ctx, list, rows)
	})
}

func (g groupVerbs) status(ctx *ucli.Context, client *apps.Client, name string) error {
	list, err := g.statuses(ctx, client.Store)
	if err != nil {
		return err
	}
	s, found := lists.Find(list, func(s rollout.Status) bool { return s.Name == name })
	if !found {
		return records.UnknownError(name)
	}
	asJSON := ctx.String("output") == "json"
	if ctx.Bool("wait") && !asJSON {
		return client.Rollouts().Follow(ctx.Context, name, s.Target.Number)
	} else if ctx.Bool("wait") {
		if s, err = client.Rollouts().AwaitRollout(ctx.Context, name, s.Target.Number, func(rollout.Status) {}, func(error) {}); err != nil {
			return err
		} else if s.HasFailed() || s.Problem != "" {
			g.Fail()
		}
	}
	drift := client.ReadDrift(ctx.Context, name)
	if asJSON {
		return json.NewEncoder(g.Out).Encode(struct {
			rollout.Status
			Services []catalog.ServiceReport `json:"services,omitempty"`
			Drift    []apps.NodeDrift        `json:"drift,omitempty"`
		}{withDrift(s, drift), g.reports(ctx, client, s), drift.Drift})
	}
	g.Sayf("%s: %s (%s)", name, s.Summary(), s.Phase)
	if s.Failure != nil {
		g.Sayf("reason: %s", s.Failure.Reason)
	}
	if s.Problem != "" {
		g.Sayf("problem: %s", s.Problem)
	}
	if limits := s.Limits(); s.Phase != rollout.Orphaned {
		g.Sayf("selector %s; %v; timeout %v; settle %v", appverb.DescribeSelector(limits), limits.Strategy, limits.Timeout, limits.Settle)
	}
	g.sayReports(g.reports(ctx, client, s))
	if len(s.Members) == 0 {
		return nil
	}
	rows := append([][]string{{"NODE", "REVISION", "STATE", "REASON"}}, memberRows(withDrift(s, drift).Members, ctx.Bool("all"))...)
	defer client.Rollouts().WarnOfNodes(ctx.Context, name)
	if err := ctl.PrintRows(g.Out, ctx, s, rows); err != nil {
		return err
	}
	if len(client.ShowDrift(drift, name)) > 0 {
		g.Sayf("'nodectl apply DIR' repairs the drift")
	}
	return nil
}

func openCatalog(ctx context.Context, client *apps.Client) (*catalog.Catalog, error) {
	c, err := catalog.OpenAs(ctx, client.Store, client.Access, nil)
	if err != nil {
		return nil, err
	}
	c.Words = apps.Words{OfNodectl: true}
	return c, nil
}

func (g groupVerbs) document(ctx *ucli.Context, client *apps.Client, name string) error {
	c, err := openCatalog(ctx.Context, client)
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

// reports is empty for a group that is no Compose project, and for those who may not read its services.
func (g groupVerbs) reports(ctx *ucli.Context, client *apps.Client, s rollout.Status) []catalog.ServiceReport {
	if len(s.Goal().Services) == 0 {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx.Context, 5*time.Second)
	defer cancel()
	c, err := openCatalog(limited, client)
	if err != nil {
		return nil
	}
	all, err := c.Reports(limited, s.Name)
	if err != nil {
		g.Warnf("cannot tell which data has backups: %v", err)
	}
	return all
}

func (g groupVerbs) sayReports(all []catalog.ServiceReport) {
	points := map[string]bool{}
	for _, r := range all {
		if len(r.Unsaved) > 0 {
			g.Sayf("no backup: %s of service %s", english.WordSeries(r.Unsaved, "and"), r.Service)
		}
		if len(r.Dumped) > 0 {
			g.Sayf("no backup: whatever the dump of service %s leaves out of %s", r.Service, english.WordSeries(r.Dumped, "and"))
		}
		if r.Kind == "" {
			continue
		}
		line := "has not succeeded yet"
		if !r.Succeeded.IsZero() {
			line = "last succeeded at " + r.Succeeded.UTC().Format(time.RFC3339)
		}
		switch {
		case r.Kind != "backup" || r.Succeeded.IsZero():
		case r.Proved.IsZero():
			line += "; no snapshot has passed a trial restore"
		case r.IsLatestProved:
			line += "; at " + r.Proved.UTC().Format(time.RFC3339) + " a snapshot was " + r.Proof
		default:
			line += "; that snapshot is not proved, and an earlier one passed the last trial restore at " + r.Proved.UTC().Format(time.RFC3339)
		}
		if r.Warning != "" {
			line += "; " + r.Warning
		}
		if r.Point != "" {
			points[r.Point] = true
		}
		if r.Failure != "" {
			line += "; the last run has failed: " + r.Failure
		}
		g.Sayf("%s of %s (%s): %s", r.Kind, r.Service, r.Schedule, line)
	}
	if len(points) > 1 {
		g.Sayf("the last backups are not of one point in time")
	}
}
