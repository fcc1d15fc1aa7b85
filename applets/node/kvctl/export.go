package kvctl

import (
	"context"
	"errors"
	"fmt"
	"io"

	ucli "github.com/urfave/cli/v2"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/record"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (t *tool) exports() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "export", ArgsUsage: "[PREFIX]", Usage: "Export keys and values as JSON lines",
			Description: t.Name + " export /web/ >web.json",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "consistency", Value: "l", Usage: "read consistency `MODE`: l (linearizable) or s (serializable, needs no quorum)"},
				&ucli.BoolFlag{Name: "leased", Usage: "include leased keys, which never expire after an import"},
			},
			Action: t.long(operands{0, 1, "export takes at most one prefix"}, func(ctx context.Context, r *request) error {
				var options []clientv3.OpOption
				if kind := r.String("consistency"); kind == "s" {
					options = append(options, clientv3.WithSerializable())
				} else if kind != "l" {
					return exitcode.Errorf(exitcode.BadArgs, "unknown consistency flag %q", kind)
				}
				return r.eachIntactKey(ctx, r.Args().First(), func(kv *mvccpb.KeyValue) error {
					if kv.GetLease() != 0 && !r.Bool("leased") {
						return nil
					}
					return record.Write(t.Out, record.Record{Key: kv.GetKey(), Value: kv.GetValue()})
				}, options...)
			}),
		}, {
			Name: "import", Usage: "Import keys from standard input, in the format of export", Description: t.Name + " import <web.json",
			Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "cluster-keys", Usage: "also replace a cluster's own keys, which are those below " + layout.Reserved}},
			Action: t.long(operands{0, 0, "import reads standard input and takes no arguments"}, importRecords),
		},
	}
}

// importRecords writes in groups, in which a key may stand once only.
func importRecords(ctx context.Context, r *request) error {
	const group, bytes = 100, 512 << 10
	in := record.NewReader(r.tool.In)
	var ops []clientv3.Op
	keys, total, size := map[string]bool{}, 0, 0
	write := func() error {
		if len(ops) == 0 {
			return nil
		}
		ctx, cancel := r.within(ctx)
		defer cancel()
		if _, err := r.store.Txn(ctx).Then(ops...).Commit(); err != nil {
			return fmt.Errorf("cannot import after %d keys: %w", total, err)
		}
		total, size, ops = total+len(ops), 0, nil
		clear(keys)
		return nil
	}
	guard := clusterGuard{store: timed{r.store, r}}
	defer guard.report(r.tool, "; --cluster-keys imports them")
	for {
		one, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			failed := write()
			return errors.Join(exitcode.With(exitcode.InvalidInput, fmt.Errorf("%w (%d keys before it were imported)", err, total)), failed)
		}
		key := string(one.Key)
		if !r.Bool("cluster-keys") {
			skip, err := guard.Skips(ctx, key)
			if err != nil {
				return fmt.Errorf("cannot import after %d keys: %w", total, err)
			}
			if skip {
				continue
			}
		}
		if len(ops) == group || size+len(one.Key)+len(one.Value) > bytes || keys[key] {
			if err := write(); err != nil {
				return err
			}
		}
		keys[key] = true
		size += len(one.Key) + len(one.Value)
		ops = append(ops, clientv3.OpPut(key, string(one.Value)))
	}
	if err := write(); err != nil {
		return err
	}
	fmt.Fprintf(r.tool.Out, "%d keys\n", total)
	return nil
}
