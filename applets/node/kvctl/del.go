package kvctl

import (
	"context"
	"fmt"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) del() *ucli.Command {
	return &ucli.Command{
		Name: "del", ArgsUsage: "KEY [RANGE-END]", Usage: "Delete keys",
		Description: t.Name + " del greeting\n" + t.Name + " del --prefix /web/",
		Flags:       delFlags(),
		Action: t.connected(operands{0, -1, ""}, func(ctx context.Context, r *request) error {
			op, err := delOp(r.Context, r.args)
			if err != nil {
				return err
			}
			if err := r.guardDeletions(ctx, op); err != nil {
				return err
			}
			if len(r.args) > 1 && !r.Bool("range") {
				fmt.Fprintf(t.Err, "Warning: Keys between %q and %q will be deleted. Please interrupt the command within next 2 seconds to cancel. "+
					"You can provide `--range` flag to avoid the delay.\n", r.args[0], r.args[1])
				time.Sleep(2 * time.Second)
			}
			ctx, cancel := r.within(ctx)
			defer cancel()
			response, err := r.store.Do(ctx, op)
			if err != nil {
				return err
			}
			return r.out.Delete(response.Del())
		}),
	}
}

func delFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.BoolFlag{Name: "prefix", Usage: "select all keys with the prefix KEY"},
		&ucli.BoolFlag{Name: "from-key", Usage: "select all keys greater than or equal to KEY"},
		&ucli.BoolFlag{Name: "range", Usage: "delete a range without the warning delay"},
		&ucli.BoolFlag{Name: "prev-kv", Usage: "print the deleted key-value pairs"},
	}
}

func delOp(flags *ucli.Context, args []string) (op clientv3.Op, err error) {
	if len(args) == 0 || len(args) > 2 {
		return op, exitcode.Errorf(exitcode.BadArgs, "del command needs one argument as key and an optional argument as range_end")
	}
	key, options, err := keyRange(args, flags.Bool("prefix"), flags.Bool("from-key"))
	if err != nil {
		return op, err
	}
	if flags.Bool("prev-kv") {
		options = append(options, clientv3.WithPrevKV())
	}
	return clientv3.OpDelete(key, options...), nil
}
