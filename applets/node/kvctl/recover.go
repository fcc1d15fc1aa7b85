//go:build !client

package kvctl

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// maxBump keeps the revision far from an overflow.
const maxBump = 1_000_000_000_000_000

func (t *tool) recover() *ucli.Command {
	return &ucli.Command{
		Name: "recover", ArgsUsage: "DIR", Usage: "Recover from permanent quorum loss with one member's data",
		Description: "systemctl stop kvd\n" + t.Name + " recover /var/lib/kvd",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "name", Usage: "member `NAME` (default: unchanged)"},
			&ucli.StringFlag{Name: "initial-advertise-peer-urls", Usage: "peer `URLS` to advertise (default: unchanged)"},
			&ucli.Int64Flag{Name: "bump-revision", Value: 1_000_000_000, Usage: "raise the revision by `NUMBER` and compact the history, so that watchers list again; 0 does neither"},
			&ucli.BoolFlag{Name: "yes", Usage: "do not prompt for confirmation"},
		},
		Action: offline(operands{1, 1, "recover needs one data directory"}, t.recoverFrom),
	}
}

func (t *tool) recoverFrom(flags *ucli.Context) error {
	dir := flags.Args().First()
	bump := flags.Int64("bump-revision")
	if bump < 0 || bump > maxBump {
		return exitcode.Errorf(exitcode.BadArgs, "--bump-revision must be from 0 to %d", int64(maxBump))
	}
	if !server.Exists(dir) {
		if _, err := os.Stat(filepath.Join(dir, "log/member.json")); err == nil {
			return exitcode.Errorf(exitcode.Failure, "cannot recover from %s: this member has never been part of a quorum; move the directory away, and bootstrap or restore it as a cluster of one", dir)
		}
		return exitcode.Errorf(exitcode.Failure, "cannot find member data in %s", dir)
	}
	if !flags.Bool("yes") && !t.Ask("writes that only other members have will be lost; recover from the data in %s alone", dir) {
		return exitcode.Silent
	}
	loss, err := server.RecoverAhead(server.Config{
		Dir: dir, Name: flags.String("name"), PeerURLs: strings.FieldsFunc(flags.String("initial-advertise-peer-urls"), func(r rune) bool { return r == ',' }),
	}, bump)
	if err != nil {
		return err
	}
	if len(loss.Gone) == 0 {
		fmt.Fprintln(t.Out, "This is already a single-member cluster: nothing was changed.")
		return nil
	}
	fmt.Fprintf(t.Out, "Kept everything up to entry %d of term %d; %d of the last entries may never have been acknowledged.\n", loss.Index, loss.Term, loss.Open)
	fmt.Fprintln(t.Out, "Later writes that only other members had are lost. If one of them still has its data with a higher term, or the same term and a higher entry, recover from that one.")
	for _, m := range loss.Gone {
		fmt.Fprintf(t.Out, "Removed member: %s at %s. Delete its data before it runs again.\n", cmp.Or(m.GetName(), "a member that never started"), strings.Join(m.GetPeerURLs(), ","))
	}
	fmt.Fprintf(t.Out, "Start this member, then add new ones: '%s member add'.\n", t.Name)
	return nil
}
