package appverb

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// Snapshots lists those that a restore with an intent could choose from.
func (c *Command) Snapshots(ctx *ucli.Context, i plan.Intent) error {
	var all []facts.Snapshot
	err := c.WithClient(ctx, func(client *apps.Client) (err error) {
		all, err = client.Snapshots(ctx.Context, i)
		return err
	})
	if err != nil {
		return err
	}
	return ctl.PrintRows(c.Out, ctx, all, rowsOfSnapshots(all))
}

// rowsOfSnapshots keeps the snapshots of a backup together. It leaves their paths and most tags to JSON.
func rowsOfSnapshots(all []facts.Snapshot) [][]string {
	isMixed := slices.ContainsFunc(all, func(s facts.Snapshot) bool { return originOf(s) != originOf(all[0]) })
	byBackup := func(a, b facts.Snapshot) int { return cmp.Compare(a.Backup, b.Backup) }
	rows := [][]string{{"BACKUP", "SERVICE", "ID", "TIME", "SIZE", "REVISION", "TRIAL", "NOTES"}}
	for _, s := range slices.SortedStableFunc(slices.Values(all), byBackup) {
		amount, notes := "", notesOn(s)
		if s.Bytes > 0 {
			amount = size.Human(uint64(s.Bytes))
		}
		if isMixed {
			notes = append(notes, originOf(s))
		}
		id, at := fmt.Sprintf("%.8s", s.ID), s.Time.UTC().Format(time.RFC3339)
		rows = append(rows, []string{unlessZero(s.Backup), s.Service, id, at, amount, unlessZero(s.Revision), s.Trial, strings.Join(notes, ", ")})
	}
	return rows
}

func unlessZero(number int) string {
	if number == 0 {
		return ""
	}
	return strconv.Itoa(number)
}

// originOf names the application and the cluster that have made a snapshot.
func originOf(s facts.Snapshot) string {
	return strings.Join(append([]string{"of " + s.Group}, tagsWith(s, transfer.ClusterTag)...), ", ")
}

// notesOn says what is wrong with a snapshot or with its backup, and who has asked for it.
func notesOn(s facts.Snapshot) (notes []string) {
	if s.IsUnfinished {
		notes = append(notes, "unfinished")
	}
	if len(s.Lacks) > 0 {
		notes = append(notes, "lacks "+english.WordSeries(s.Lacks, "and"))
	}
	if slices.Contains(s.Paths, "/dump") {
		notes = append(notes, "dump")
	}
	return slices.Concat(notes, tagsWith(s, transfer.StateTag), tagsWith(s, transfer.ByTag))
}

func tagsWith(s facts.Snapshot, beginning string) []string {
	return slices.DeleteFunc(slices.Clone(s.Tags), func(tag string) bool { return !strings.HasPrefix(tag, beginning) })
}

// DescribeSelector returns that of a revision for people.
func DescribeSelector(r rollout.Revision) string {
	if r.Number == 0 { // of an orphaned group
		return ""
	}
	return cmp.Or(r.Selector.String(), "(all)")
}
