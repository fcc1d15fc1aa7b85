package kvctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/applets/node/kvctl/internal/printer"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

// backups are the verbs about what kvd writes to its --backup-url.
func (t *tool) backups() *ucli.Command {
	name := t.Name + " backup "
	location := operands{1, 1, "expected one argument, the directory or s3:// URL of the backups"}
	identity := func() ucli.Flag {
		return &ucli.GenericFlag{Name: "identity", Value: new(repeated.Values), Usage: "`FILE` with the private age keys of encrypted backups; may be repeated"}
	}
	return &ucli.Command{
		Name: "backup", Usage: "Take, list, verify and restore continuous backups", Description: name + "list s3://backups/kvd",
		Subcommands: []*ucli.Command{
			{
				Name: "now", Usage: "Have the leader store a snapshot now, and wait for it", Description: name + "now",
				Action: t.long(noOperands(), backUpNow),
			}, {
				Name: "list", ArgsUsage: "URL", Usage: "Show the revisions and times that can be restored", Description: name + "list s3://backups/kvd",
				Action: offline(location, t.listBackups),
			}, {
				Name: "verify", ArgsUsage: "URL", Usage: "Check every object, with snapshots in $TMPDIR or /var/tmp, and name what is missing or damaged",
				Description: name + "verify s3://backups/kvd --identity key.txt",
				Flags: []ucli.Flag{identity(),
					&ucli.BoolFlag{Name: "replay", Usage: "also replay the log in $TMPDIR or /var/tmp, and compare the hash with each snapshot's"}},
				Action: offline(location, t.verifyBackups),
			}, {
				Name: "restore", ArgsUsage: "URL", Usage: "Restore a point in time into the data directory of a new cluster's member",
				Description: name + "restore s3://backups/kvd --identity key.txt --to-revision 4711 --data-dir /var/lib/kvd",
				Flags: append(memberFlags(), identity(),
					&ucli.Int64Flag{Name: "to-revision", Usage: "restore the last state that had this `REVISION` (default: the newest)"},
					&ucli.StringFlag{Name: "to-time", Usage: "restore the state at this `TIME`, such as 2026-05-01T12:00:00Z"},
					&ucli.StringFlag{Name: "store-id", Usage: "use only the backups of the store with this `ID`"},
					&ucli.Int64Flag{Name: "bump-revision", Value: 1_000_000_000, Usage: "raise the revision by `NUMBER` and compact, so that watchers start over; 0 keeps the history"}),
				Action: offline(location, t.restoreBackup),
			},
		},
	}
}

func backUpNow(ctx context.Context, r *request) error {
	return r.whole(ctx, r.store, r.store.Endpoints()[0], func(ctx context.Context) error {
		revision, err := snapshot.TakeBackup(ctx, r.store)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(r.tool.Out, "Backed up revision %d\n", revision)
		return err
	})
}

func openBackups(flags *ucli.Context) (*snapshot.Backups, error) {
	location := flags.Args().First()
	if !strings.Contains(location, "://") {
		absolute, err := filepath.Abs(location)
		if err != nil {
			return nil, err
		}
		location = absolute
	}
	return snapshot.OpenBackups(location, repeated.Of(flags, "identity"))
}

func (t *tool) listBackups(flags *ucli.Context) error {
	format := flags.String("write-out")
	if format != "simple" && format != "table" && format != "json" {
		return exitcode.Errorf(exitcode.BadArgs, "cannot list backups as %s: choose table or json", format)
	}
	backups, err := openBackups(flags)
	if err != nil {
		return err
	}
	ranges, err := backups.List(flags.Context)
	if err != nil {
		return err
	}
	if format == "json" {
		return json.NewEncoder(t.Out).Encode(ranges)
	}
	if len(ranges) == 0 {
		return errors.New("there are no backups that can be restored")
	}
	table := tabwriter.NewWriter(t.Out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "STORE ID\tREVISIONS\tFROM\tTO\tSNAPSHOTS\tSIZE\tENCRYPTED") // Flush reports the error
	for _, r := range ranges {
		_, _ = fmt.Fprintf(table, "%s\t%d-%d\t%s\t%s\t%d\t%s\t%t\n",
			r.Store, r.From.Revision, r.To.Revision, stamp(r.From.Time), stamp(r.To.Time), r.Snapshots, printer.Bytes(r.Bytes), r.Encrypted)
	}
	return table.Flush()
}

func stamp(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }

func (t *tool) verifyBackups(flags *ucli.Context) error {
	backups, err := openBackups(flags)
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(flags.Context, os.Interrupt, syscall.SIGTERM) // to remove the replay's files
	defer cancel()
	count, problems, unread := backups.Verify(ctx)
	for _, problem := range problems {
		_, _ = fmt.Fprintln(t.Out, problem) // the exit status says it too
	}
	if count > 0 && ctx.Err() == nil {
		gaps, err := backups.Gaps(ctx)
		for _, gap := range gaps {
			_, _ = fmt.Fprintln(t.Out, gap) // 'backup list' shows them too
		}
		unread = errors.Join(unread, err)
	}
	if len(problems) > 0 {
		return errors.Join(unread, fmt.Errorf("the backups are not whole: %d problems among %d objects", len(problems), count))
	}
	if count == 0 || ctx.Err() != nil || errors.Is(unread, snapshot.ErrScratch) {
		return unread
	}
	if _, err := fmt.Fprintf(t.Out, "%d objects are intact\n", count); err != nil {
		return err
	}
	if !flags.Bool("replay") {
		return unread
	}
	return errors.Join(unread, t.replayBackups(ctx, backups))
}
