package nodectl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// A followingReport is the JSON of `nodectl follow`.
type followingReport struct {
	gitsource.Record
	Details  gitsource.Details  `json:"details,omitzero"`
	Dossiers gitsource.Dossiers `json:"groups,omitempty"`
	Approve  string             `json:"approve,omitempty"` // the codes of all groups that wait for consent
	Changed  []string           `json:"changed,omitempty"` // by hand or by drift, a sentence for each group
}

func newFollowingReport(s following.Snapshot, groups []rollout.Status) followingReport {
	r := followingReport{Record: s.Record, Details: s.Details, Dossiers: gitsource.Dossiers{}}
	for group, d := range s.Dossiers {
		if _, isWanted := s.State.Results[group]; isWanted {
			d.Content = "" // which says nothing to a reader
			r.Dossiers[group] = d
		}
	}
	r.Approve = strings.Join(lists.Map(s.Waiting(s.Dossiers), func(group string) string { return s.Dossiers[group].ApprovalCode(group) }), ",")
	for _, f := range judge.Drifted(s.State, groups) {
		r.Changed = append(r.Changed, f.Name+": "+f.Cause)
	}
	return r
}

func (g groupVerbs) showFollowing(ctx *ucli.Context, store *clientv3.Client, s following.Snapshot) error {
	isJSON := ctx.String("output") == "json"
	switch {
	case s.Settings.URL == "" && isJSON:
		return json.NewEncoder(g.Out).Encode(struct{}{})
	case s.Settings.URL == "":
		return printFollowing(g.Out, [][]string{{"repository", "none; 'nodectl follow URL' follows one"}})
	}
	if err := s.ReadDetails(ctx.Context, store); err != nil && s.State.Attempt.Outcome != gitsource.Applied {
		g.Warnf("cannot read the details, which only an operator may: %v", err)
	}
	groups, err := g.statuses(ctx, store)
	if err != nil {
		return err
	}
	report := newFollowingReport(s, groups)
	if isJSON {
		return json.NewEncoder(g.Out).Encode(report)
	}
	return report.print(g.Out, advice.Words{Context: ctl.SelectedCluster(ctx).Name})
}

// printFollowing takes pairs of a label and a text. Unlike a table it shortens nothing, because a consent needs the whole risk.
func printFollowing(out io.Writer, rows [][]string) error {
	for _, row := range rows {
		if _, err := fmt.Fprintf(out, "%-11s %s\n", row[0], ctl.OneLine(cmp.Or(row[1], "-"))); err != nil {
			return err
		}
	}
	return nil
}

func (r followingReport) print(out io.Writer, words advice.Words) error {
	var text strings.Builder // which cannot fail
	_ = printFollowing(&text, r.heading())
	if len(r.State.Results) > 0 {
		table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
		_, _ = fmt.Fprintln(table, "\nGROUP\tCOMMIT\tOUTCOME\tCAUSE")
		for _, group := range slices.Sorted(maps.Keys(r.State.Results)) {
			result := r.State.Results[group]
			_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", ctl.OneLine(group), result.Commit.Short(), result.Outcome, ctl.OneLine(cmp.Or(result.Cause(), "-")))
		}
		_ = table.Flush()
	}
	if rows := r.findings(words); len(rows) > 0 {
		text.WriteString("\n")
		_ = printFollowing(&text, rows)
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func (r followingReport) heading() [][]string {
	rows := [][]string{
		{"repository", r.Settings.URL},
		{"branch", cmp.Or(r.Settings.Branch, "the default branch")},
		{"path", cmp.Or(r.Settings.Path, ".")},
		{"signatures", describeSigners(r.Settings.Signers)},
		{"SOPS key", cmp.Or(r.Settings.SOPSKey, "none")},
		{"polling", r.describePolls()},
		{"commit", describeCommit(r.State.Applied)},
	}
	attempt := r.State.Attempt
	if attempt.Head == "" || attempt.Outcome == gitsource.Applied {
		return rows
	}
	status := "it is being applied"
	switch stuck := judge.Stuck(attempt); {
	case stuck != "":
		status = "it " + stuck
	case attempt.Outcome != gitsource.Applying:
		status = fmt.Sprintf("%d of %d groups lack it", len(r.State.Unapplied()), len(r.State.Results))
	}
	return append(rows, []string{"newest", describeCommit(attempt.Commit)}, []string{"status", status})
}

// findings has the notes of the newest commit, and all about the groups that lack it.
func (r followingReport) findings(words advice.Words) (rows [][]string) {
	add := func(label, subject string, texts ...string) {
		for _, text := range texts {
			for line := range strings.Lines(text) {
				line = strings.TrimPrefix(strings.TrimPrefix(line, "group "+subject), subject)
				rows = append(rows, []string{label, subject + strings.TrimRight(line, "\n")})
			}
		}
	}
	add("changed", "", r.Changed...)
	add("note", "", r.Details.Notes...)
	add("error", "", r.Details.Error)
	waiting, hasFailed := r.Waiting(r.Dossiers), false
	for _, group := range slices.Sorted(maps.Keys(r.State.Results)) {
		result, d := r.State.Results[group], r.Dossiers[group]
		hasFailed = hasFailed || result.Outcome == gitsource.Failed
		if result.Outcome != gitsource.Applied || result.Commit.ID == r.State.Read {
			add("note", group+": ", d.Notes...)
		}
		add("error", group+": ", d.Error)
		if slices.Contains(waiting, group) {
			add("risk", group+": ", lists.Map(d.Risks, func(risk gitsource.Risk) string { return risk.Text })...)
			add("to consent", "", finding.Nodectl("follow", "--approve", d.ApprovalCode(group)).Line(words))
		}
	}
	if hasFailed {
		add("next", "", "push a correction, or run '"+finding.Nodectl("follow", "--retry").Line(words)+"'")
	}
	return rows
}

func (r followingReport) describePolls() string {
	switch {
	case r.IsRehearsal:
		return "off, because this cluster is a rehearsal"
	case r.Settings.IsPaused:
		return "paused until 'nodectl follow --resume'"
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
