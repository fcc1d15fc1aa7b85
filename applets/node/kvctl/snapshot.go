package kvctl

import (
	"context"
	"fmt"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/printer"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

// files are the verbs about a store that is a file.
func (t *tool) files() []*ucli.Command {
	verbs := t.snapshotFiles()
	verbs.Subcommands = append([]*ucli.Command{{
		Name: "save", ArgsUsage: "FILE", Usage: "Back up a member's database to a file", Description: t.Name + " snapshot save /backup/store.db",
		Action: t.long(operands{1, 1, "snapshot save expects one argument <filename>"}, save),
	}}, verbs.Subcommands...)
	return []*ucli.Command{verbs, t.backups(), {
		Name: "import-etcd", ArgsUsage: "DIR", Usage: "Convert the data directory of a stopped etcd for kvd",
		Description: t.Name + " import-etcd /var/lib/etcd --data-dir /var/lib/kvd",
		Flags:       memberFlags(),
		Action:      offline(operands{1, 1, "import-etcd expects one argument, the data directory of etcd"}, importEtcd),
	}}
}

// snapshotFiles are the verbs about snapshots that need no server.
func (t *tool) snapshotFiles() *ucli.Command {
	name := t.Name + " snapshot "
	return &ucli.Command{
		Name: "snapshot", Usage: "Back up and restore the store", Description: name + "status /backup/store.db\n" + name + "restore /backup/store.db --data-dir /var/lib/kvd",
		Subcommands: []*ucli.Command{
			{
				Name: "status", ArgsUsage: "FILE", Usage: "Verify a snapshot and print its hash, revision and size", Description: name + "status /backup/store.db -w table",
				Action: offline(operands{1, 1, "snapshot status requires exactly one argument"}, t.snapshotStatus),
			}, {
				Name: "restore", ArgsUsage: "FILE", Usage: "Restore a backup into the data directory of a new cluster's member",
				Description: name + "restore /backup/store.db --data-dir /var/lib/kvd",
				Flags: append(memberFlags(),
					&ucli.BoolFlag{Name: "skip-hash-check", Usage: "accept a file without a checksum, such as one copied from a data directory"},
					&ucli.BoolFlag{Name: "accept-damage", Usage: "restore what can be read of a corrupt database, and name what is lost"},
					&ucli.StringSliceFlag{Name: "other-db", Usage: "with --accept-damage, take lost values from another member's database `FILE`; can be repeated"},
					&ucli.Int64Flag{Name: "bump-revision", Usage: "raise the revision by `NUMBER`, beyond any that clients have seen"},
					&ucli.BoolFlag{Name: "mark-compacted", Usage: "mark the history as compacted (required with --bump-revision)"}),
				Action: offline(operands{1, 1, "snapshot restore requires exactly one argument"}, t.restore),
			},
		},
	}
}

// offline makes an action of one that sends no request.
func offline(want operands, do func(*ucli.Context) error) ucli.ActionFunc {
	return func(flags *ucli.Context) error {
		if err := want.check(flags.Args().Slice()); err != nil {
			return err
		}
		return exitcode.With(exitcode.Failure, do(flags))
	}
}

func save(ctx context.Context, r *request) error {
	endpoints := r.store.Endpoints()
	if len(endpoints) != 1 {
		return exitcode.Errorf(exitcode.Interrupted, "snapshot must be requested to one selected node, not multiple %v", endpoints)
	}
	var version string
	err := r.whole(ctx, r.store, endpoints[0], func(ctx context.Context) (err error) {
		version, err = snapshot.Save(ctx, r.store, r.args[0])
		return err
	})
	if err != nil {
		return exitcode.With(exitcode.Interrupted, err)
	}
	fmt.Fprintf(r.tool.Out, "Snapshot saved at %s\n", r.args[0])
	if version != "" {
		fmt.Fprintf(r.tool.Out, "Server version %s\n", version)
	}
	return nil
}

func (t *tool) snapshotStatus(flags *ucli.Context) error {
	out, err := printer.New(t.Out, flags.String("write-out"), false)
	if err != nil {
		return err
	}
	status, err := snapshot.ReadStatus(flags.Args().First())
	if err != nil {
		return err
	}
	return out.Row(status, []printer.Column{
		{Title: "hash", Text: fmt.Sprintf("%x", status.Hash), Name: "Hash", Value: status.Hash},
		{Title: "revision", Text: fmt.Sprint(status.Revision), Name: "Revision", Value: status.Revision},
		{Title: "total keys", Text: fmt.Sprint(status.TotalKey), Name: "Keys", Value: status.TotalKey},
		{Title: "total size", Text: printer.Bytes(status.TotalSize), Name: "Size", Value: status.TotalSize},
		{Title: "version", Text: status.Version, Name: "Version", Value: status.Version},
	})
}

// memberFlags say what a new member is, by the names that kvd and etcd have for it.
func memberFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "data-dir", Usage: "data directory (`DIR`) to create (default: NAME.etcd)"},
		&ucli.StringFlag{Name: "name", Value: "default", Usage: "member `NAME`"},
		&ucli.StringFlag{Name: "initial-cluster", Usage: "initial members as `NAME=URL,...` (default: this member alone)"},
		&ucli.StringFlag{Name: "initial-cluster-token", Value: "etcd-cluster", Usage: "unique `TOKEN` of the new cluster"},
		&ucli.StringFlag{Name: "initial-advertise-peer-urls", Value: "http://localhost:2380", Usage: "peer `URLS` to advertise"},
	}
}
