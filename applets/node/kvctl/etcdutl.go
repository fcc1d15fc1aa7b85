package kvctl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/printer"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

// Etcdutl is the applet etcdutl: what of kvctl works on files, by the names that etcd's tool
// has for it.
func Etcdutl(c *cli.Call) error {
	t := &tool{Call: c}
	app := &ucli.App{
		Usage:       "Operate on kvd or etcd data files offline",
		Description: c.Name + " snapshot status /backup/store.db",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "write-out", Aliases: []string{"w", "output", "o"}, Value: "simple", Usage: "output `FORMAT`: fields, json, simple or table"},
		},
		Commands: append(t.about(), t.snapshotFiles(), &ucli.Command{
			Name: "hashkv", ArgsUsage: "FILE", Usage: "Print the hash of the key-value history of a database file", Description: c.Name + " hashkv /var/lib/kvd/db",
			Flags:  []ucli.Flag{&ucli.Int64Flag{Name: "rev", Usage: "hash up to `REVISION` (default: latest)"}},
			Action: offline(operands{1, 1, "hashkv needs one file"}, t.hashFile),
		}, &ucli.Command{
			Name: "defrag", Usage: "Defragment the database to free disk space", Description: c.Name + " defrag --data-dir /var/lib/kvd",
			Flags:  []ucli.Flag{&ucli.StringFlag{Name: "data-dir", Required: true, Usage: "data directory (`DIR`) of a stopped member"}},
			Action: offline(operands{0, 0, "defrag takes no arguments"}, t.defragFile),
		}),
	}
	c.Args = verb.Cobra(app, verb.HelpAsOption(app, c.Args))
	return t.end(verb.Run(c, app))
}

func (t *tool) hashFile(flags *ucli.Context) error {
	out, err := printer.New(t.Out, flags.String("write-out"), false)
	if err != nil {
		return err
	}
	var h struct {
		Hash            uint32 `json:"hash"`
		HashRevision    int64  `json:"hashRevision"`
		CompactRevision int64  `json:"compactRevision"`
	}
	if h.Hash, h.CompactRevision, h.HashRevision, err = snapshot.ReadHash(flags.Args().First(), flags.Int64("rev")); err != nil {
		return err
	}
	return out.Row(h, []printer.Column{
		{Title: "hash", Text: fmt.Sprint(h.Hash), Name: "Hash", Value: h.Hash},
		{Title: "hash revision", Text: fmt.Sprint(h.HashRevision), Name: "Hash revision", Value: h.HashRevision},
		{Title: "compact revision", Text: fmt.Sprint(h.CompactRevision), Name: "Compact revision", Value: h.CompactRevision},
	})
}

// defragFile finds the store where kvd has it, or where etcd does.
func (t *tool) defragFile(flags *ucli.Context) error {
	dir := flags.String("data-dir")
	for _, path := range []string{filepath.Join(dir, "db"), filepath.Join(dir, "member/snap/db")} {
		if _, err := os.Stat(path); err != nil {
			continue
		}
		b, err := backend.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(b.Defragment(), b.Close()); err != nil {
			return err
		}
		fmt.Fprintf(t.Out, "finished defragmenting directory %s\n", dir)
		return nil
	}
	return exitcode.Errorf(exitcode.Failure, "cannot find a database in %s", dir)
}
