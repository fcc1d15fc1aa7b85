package kvctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/date"
	"github.com/corebox-os/corebox/pkg/kv/ctl/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/ctl/printer"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

// backups are the verbs about what kvd writes to its --backup-url.
func (t *tool) backups() *ucli.Command {
	name := t.Name + " backup "
	location := operands{1, 1, "expected one argument, the directory or s3:// URL of the backups"}
	identity := func() ucli.Flag {
		return &ucli.StringFlag{Name: "identity", Usage: "`FILE` with the private age keys of encrypted backups"}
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
				Name: "verify", ArgsUsage: "URL", Usage: "Read every object, and name those that are missing or damaged",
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
	var identities []string
	if path := flags.String("identity"); path != "" {
		identities = append(identities, path)
	}
	return snapshot.OpenBackups(location, identities)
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
	var table strings.Builder
	table.WriteString("STORE ID\tREVISIONS\tFROM\tTO\tSNAPSHOTS\tSIZE\tENCRYPTED\n")
	for _, r := range ranges {
		fmt.Fprintf(&table, "%s\t%d-%d\t%s\t%s\t%d\t%s\t%t\n",
			r.Store, r.From.Revision, r.To.Revision, stamp(r.From.Time), stamp(r.To.Time), r.Snapshots, printer.Bytes(r.Bytes), r.Encrypted)
	}
	out := tabwriter.NewWriter(t.Out, 0, 0, 2, ' ', 0)
	if _, err := out.Write([]byte(table.String())); err != nil {
		return err
	}
	return out.Flush()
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
	if len(problems) > 0 {
		return errors.Join(unread, fmt.Errorf("the backups are not whole: %d problems among %d objects", len(problems), count))
	}
	if count == 0 || ctx.Err() != nil {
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

func (t *tool) replayBackups(ctx context.Context, backups *snapshot.Backups) error {
	results, err := backups.Replay(ctx, cmp.Or(os.Getenv("TMPDIR"), "/var/tmp")) // /tmp is often in memory
	failures := []error{err}
	for _, r := range results {
		what := fmt.Sprintf("the revisions %d-%d of store %s", r.From.Revision, r.To.Revision, r.Store)
		if r.Err != nil {
			failures = append(failures, fmt.Errorf("cannot replay %s: %w", what, r.Err))
			continue
		}
		_, err := fmt.Fprintf(t.Out, "Replayed %s: %d later snapshot(s) match, and the last revision has the hash %d\n", what, r.Snapshots-1, r.Hash)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

func restorePoint(flags *ucli.Context) (p snapshot.Point, err error) {
	p.Revision = flags.Int64("to-revision")
	if flags.IsSet("to-revision") && flags.IsSet("to-time") {
		return p, exitcode.Errorf(exitcode.BadArgs, "cannot use both --to-revision and --to-time")
	}
	if flags.IsSet("to-revision") && p.Revision < 1 {
		return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-revision: revisions start at 1")
	}
	if flags.IsSet("to-time") && strings.TrimSpace(flags.String("to-time")) == "" {
		return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-time: it is empty")
	}
	if flags.IsSet("to-time") {
		p.Time, err = date.Parse(flags.String("to-time"), time.Now())
		if err != nil {
			return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-time: %v", err)
		}
	}
	if flags.IsSet("store-id") {
		p.Store, err = strconv.ParseUint(flags.String("store-id"), 16, 64)
		if err != nil || p.Store == 0 {
			return p, exitcode.Errorf(exitcode.BadArgs, "invalid --store-id: expected an ID as 'backup list' prints it")
		}
	}
	return p, nil
}

func (t *tool) restoreBackup(flags *ucli.Context) error {
	point, err := restorePoint(flags)
	if err != nil {
		return err
	}
	bump := flags.Int64("bump-revision")
	if bump < 0 || bump > 1<<50 {
		return exitcode.Errorf(exitcode.BadArgs, "invalid --bump-revision: expected a number from 0 to 2^50")
	}
	member, err := newMember(flags)
	if err != nil {
		return err
	}
	backups, err := openBackups(flags)
	if err != nil {
		return err
	}
	reached, err := backups.Restore(flags.Context, point, snapshot.Options{Member: member, Bump: bump, Inspect: t.warnOfExposure})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "Restored revision %d of %s into %s; the store continues at revision %d\n",
		reached.Revision, stamp(reached.Time), member.Dir, reached.Continues)
	return err
}
