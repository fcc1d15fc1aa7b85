package appverb

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Snapshots lists those that a restore with an intent could choose from.
func (c *Command) Snapshots(ctx *ucli.Context, i apps.Intent) error {
	var all []facts.Snapshot
	err := c.WithClient(ctx, func(client *apps.Client) (err error) {
		all, err = client.Snapshots(ctx.Context, i)
		return err
	})
	if err != nil {
		return err
	}
	rows := [][]string{{"SERVICE", "ID", "TIME", "GROUP", "TAGS", "PATHS", "SIZE", "REVISION", "TRIAL", "BACKUP"}}
	for _, s := range all {
		tags := strings.Join(slices.DeleteFunc(slices.Clone(s.Tags), isInternalTag), ",")
		paths := strings.Join(slices.DeleteFunc(slices.Clone(s.Paths), func(name string) bool { return name == "/definition.json" || name == "/database.json" }), ",")
		amount, revision := "-", "-"
		if s.Bytes > 0 {
			amount = size.Human(uint64(s.Bytes))
		}
		if s.Revision > 0 {
			revision = strconv.Itoa(s.Revision)
		}
		rows = append(rows, []string{s.Service, ctl.OneLine(fmt.Sprintf("%.8s", s.ID)), s.Time.UTC().Format(time.RFC3339), ctl.OneLine(s.Group), ctl.OneLine(tags), ctl.OneLine(paths), amount, revision, ctl.OneLine(cmp.Or(s.Trial, "-")), ctl.OneLine(describeBackup(s))})
	}
	return ctl.PrintRows(c.Out, ctx, all, rows)
}

func describeBackup(s facts.Snapshot) string {
	switch {
	case s.Backup == 0:
		return "-"
	case s.IsUnfinished:
		return fmt.Sprint(s.Backup, " (unfinished)")
	case len(s.Lacks) > 0:
		return fmt.Sprintf("%d (lacks %s)", s.Backup, strings.Join(s.Lacks, ", "))
	}
	return strconv.Itoa(s.Backup)
}

// isInternalTag selects those that have a column of their own, or that only a restore reads.
func isInternalTag(tag string) bool {
	key, _, hasValue := strings.Cut(tag, "=")
	return backupset.IsOfRecord(tag) || hasValue && slices.Contains([]string{"backup", "bytes", "keep", "point", "recipe", "revision", "run", "tree", "trial"}, key)
}

// DescribeSelector returns that of a revision for people.
func DescribeSelector(r rollout.Revision) string {
	if r.Number == 0 { // of an orphaned group
		return ""
	}
	return cmp.Or(r.Selector.String(), "(all)")
}
