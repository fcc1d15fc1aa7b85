package kvctl

import (
	"context"
	"fmt"
	"strconv"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// keys are the verbs about keys.
func (t *tool) keys() []*ucli.Command {
	return []*ucli.Command{t.get(), t.put(), t.del(), t.txn(), t.watch(), t.compaction(), t.lease()}
}

func (t *tool) compaction() *ucli.Command {
	return &ucli.Command{
		Name: "compaction", ArgsUsage: "REVISION", Usage: "Compact the history before a revision",
		Description: t.Name + " compaction 1000",
		Flags:       []ucli.Flag{&ucli.BoolFlag{Name: "physical", Usage: "wait until the old revisions are removed from disk"}},
		Action: t.short(operands{1, 1, "compaction command needs 1 argument"}, func(ctx context.Context, r *request) error {
			revision, err := strconv.ParseInt(r.args[0], 10, 64)
			if err != nil {
				return err
			}
			var options []clientv3.CompactOption
			if r.Bool("physical") {
				options = append(options, clientv3.WithCompactPhysical())
			}
			if _, err := r.store.Compact(ctx, revision, options...); err != nil {
				return err
			}
			fmt.Fprintln(t.Out, "compacted revision", revision)
			return nil
		}),
	}
}
