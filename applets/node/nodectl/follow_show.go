package nodectl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// A followingReport is the JSON of `nodectl follow`.
type followingReport struct {
	gitsource.Record
	Details gitsource.Details `json:"details,omitzero"`
	Approve string            `json:"approve,omitempty"` // the code for the risks
	Ahead   []string          `json:"ahead,omitempty"`   // see judge.Ahead
	Changed []string          `json:"changed,omitempty"` // by hand or by drift, a sentence for each group
}

func (r *followingReport) addGroups(groups []rollout.Status) {
	if r.State.Attempt.Outcome != gitsource.Applied {
		r.Ahead = judge.Ahead(r.State, groups)
	}
	for _, f := range judge.Drifted(r.State, groups) {
		r.Changed = append(r.Changed, f.Name+": "+f.Cause)
	}
}

func (g groupVerbs) showFollowing(ctx *ucli.Context, store *clientv3.Client, s following.Snapshot) error {
	if s.Settings.URL == "" {
		return printFollowing(g.Out, ctx, struct{}{}, [][]string{{"repository", "none; 'nodectl follow URL' follows one"}})
	}
	if err := s.ReadDetails(ctx.Context, store); err != nil && judge.Stuck(s.State.Attempt) != "" {
		g.Warnf("cannot read the details, which only an operator may: %v", err)
	}
	groups, err := g.statuses(ctx, store)
	if err != nil {
		return err
	}
	report := followingReport{Record: s.Record, Details: s.Details}
	report.addGroups(groups)
	if len(s.Details.Risks) > 0 {
		report.Approve = gitsource.ApprovalCode(s.State.Attempt.Commit, s.Details.Risks)
	}
	return printFollowing(g.Out, ctx, report, report.rows(ctl.SelectedCluster(ctx).Name))
}

// printFollowing takes pairs of a label and a text. Unlike a table it shortens nothing, because a consent needs the whole risk.
func printFollowing[T followingReport | struct{}](out io.Writer, ctx *ucli.Context, report T, rows [][]string) error {
	if ctx.String("output") == "json" {
		return json.NewEncoder(out).Encode(report)
	}
	for _, row := range rows {
		if _, err := fmt.Fprintf(out, "%-11s %s\n", row[0], ctl.OneLine(cmp.Or(row[1], "-"))); err != nil {
			return err
		}
	}
	return nil
}

func (r followingReport) rows(context string) [][]string {
	rows := [][]string{
		{"repository", r.Settings.URL},
		{"branch", cmp.Or(r.Settings.Branch, "the default branch")},
		{"path", cmp.Or(r.Settings.Path, ".")},
		{"signatures", describeSigners(r.Settings.Signers)},
		{"polling", r.describePolls()},
		{"commit", describeCommit(r.State.Applied)},
		{"groups", ctl.SomeNames(slices.Sorted(maps.Keys(r.State.Groups)))},
	}
	for _, sentence := range r.Changed {
		rows = append(rows, []string{"changed", sentence})
	}
	attempt := r.State.Attempt
	if attempt.Head == "" || attempt.Outcome == gitsource.Applied {
		return rows
	}
	rows = append(rows, []string{"newest", describeCommit(attempt.Commit)}, []string{"status", cmp.Or(judge.Stuck(attempt), "it is being applied")})
	for _, sentence := range r.Ahead {
		rows = append(rows, []string{"already", sentence})
	}
	label := "error"
	for line := range strings.Lines(r.Details.Error) {
		rows = append(rows, []string{label, strings.TrimRight(line, "\n")})
		label = ""
	}
	for _, risk := range r.Details.Risks {
		rows = append(rows, []string{"risk", risk.Text})
	}
	words := advice.Words{Context: context}
	if r.Approve != "" {
		rows = append(rows, []string{"to consent", finding.Nodectl("follow", "--approve", r.Approve).Line(words)})
	}
	if attempt.Outcome == gitsource.Failed {
		rows = append(rows, []string{"next", "push a correction, or run '" + finding.Nodectl("follow", "--retry").Line(words) + "'"})
	}
	return rows
}

func (r followingReport) describePolls() string {
	switch {
	case r.IsRehearsal:
		return "off, because this cluster is a rehearsal"
	case r.Leader == "":
		return "by no replica"
	case !r.IsPolled():
		return r.Leader + " has yet to read the repository"
	case r.State.Unreadable != "":
		return r.Leader + " cannot read the repository: " + r.State.Unreadable
	}
	return fmt.Sprintf("every %v, by %s", r.Settings.Interval, r.Leader)
}

func describeSigners(s gitsource.Signers) string {
	if s.Count() == 0 {
		return "not required"
	}
	return "required"
}

func describeCommit(c gitsource.Commit) string {
	if c.ID == "" {
		return "none yet"
	}
	if c.Author == "" {
		return strings.TrimSpace(c.Short() + " " + c.Subject)
	}
	return fmt.Sprintf("%s %s (%s)", c.Short(), c.Subject, c.Author)
}
