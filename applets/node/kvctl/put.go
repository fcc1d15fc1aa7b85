package kvctl

import (
	"context"
	"io"
	"strconv"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) put() *ucli.Command {
	return &ucli.Command{
		Name: "put", ArgsUsage: "KEY [VALUE]", Usage: "Set a key; without VALUE, read the value from standard input",
		Description: t.Name + " put greeting hello\n" + t.Name + " put temperature -- -40\n" + t.Name + " put motd </etc/motd",
		Flags:       putFlags(),
		Action: t.atMost(2, t.short(operands{0, -1, ""}, func(ctx context.Context, r *request) error {
			op, err := putOp(r.Context, r.args, r.tool.In)
			if err != nil {
				return err
			}
			response, err := r.store.Do(ctx, op)
			if err != nil {
				return err
			}
			return r.out.Put(response.Put())
		})),
	}
}

func putFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "lease", Value: "0", Usage: "attach the key to the lease `ID`"},
		&ucli.BoolFlag{Name: "prev-kv", Usage: "print the previous key-value pair"},
		&ucli.BoolFlag{Name: "ignore-value", Usage: "keep the current value"},
		&ucli.BoolFlag{Name: "ignore-lease", Usage: "keep the current lease"},
	}
}

func putOp(flags *ucli.Context, args []string, in io.Reader) (op clientv3.Op, err error) {
	const usage = "put command needs 1 argument and input from stdin or 2 arguments"
	keep := flags.Bool("ignore-value")
	switch {
	case len(args) == 0:
		return op, exitcode.Errorf(exitcode.BadArgs, usage)
	case keep && len(args) > 1:
		return op, exitcode.Errorf(exitcode.BadArgs, "put command needs only 1 argument when 'ignore-value' is set")
	}
	value := ""
	if len(args) > 1 {
		value = args[1]
	} else if !keep {
		text, err := io.ReadAll(in)
		if err != nil || len(text) == 0 {
			return op, exitcode.Errorf(exitcode.BadArgs, usage)
		}
		value = string(text)
	}
	lease, err := strconv.ParseInt(flags.String("lease"), 16, 64)
	if err != nil {
		return op, exitcode.Errorf(exitcode.BadArgs, "bad lease ID (%w), expecting ID in Hex", err)
	}
	options := []clientv3.OpOption{clientv3.WithLease(clientv3.LeaseID(lease))}
	if flags.Bool("prev-kv") {
		options = append(options, clientv3.WithPrevKV())
	}
	if keep {
		options = append(options, clientv3.WithIgnoreValue())
	}
	if flags.Bool("ignore-lease") {
		options = append(options, clientv3.WithIgnoreLease())
	}
	return clientv3.OpPut(args[0], value, options...), nil
}
