package kvctl

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	units "github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/quota"
)

func (t *tool) quota() *ucli.Command {
	name := t.Name + " quota "
	return &ucli.Command{
		Name: "quota", Usage: "Manage per-prefix quotas (enforced by kvd only)",
		Description: name + "set /team/a/ --keys 10000 --bytes 100M\n" + name + "list",
		Subcommands: []*ucli.Command{
			{
				Name: "set", ArgsUsage: "PREFIX", Usage: "Set or replace the quota of a prefix", Description: name + "set /team/a/ --keys 10000 --bytes 100M",
				Flags: []ucli.Flag{
					&ucli.Int64Flag{Name: "keys", Usage: "maximum number of `KEYS` with the prefix"},
					&ucli.StringFlag{Name: "bytes", Usage: "maximum total `SIZE` of keys and values, such as 100M"},
				},
				Action: t.short(operands{1, 1, "quota set needs one prefix"}, quotaSet),
			}, {
				Name: "remove", ArgsUsage: "PREFIX", Usage: "Remove the quota of a prefix", Description: name + "remove /team/a/",
				Action: t.short(operands{1, 1, "quota remove needs one prefix"}, func(ctx context.Context, r *request) error {
					response, err := r.store.Delete(ctx, quota.Space+r.args[0])
					if err == nil && response.Deleted == 0 {
						err = fmt.Errorf("there is no quota for %q", r.args[0])
					}
					return err
				}),
			}, {
				Name: "list", Usage: "List quotas and their usage", Description: name + "list",
				Action: t.short(operands{0, 0, "quota list takes no arguments"}, quotaList),
			},
		},
	}
}

func quotaSet(ctx context.Context, r *request) error {
	limit := quota.Limit{Keys: r.Int64("keys")}
	if r.IsSet("bytes") {
		bytes, err := units.Parse(r.String("bytes"))
		if err != nil {
			return exitcode.With(exitcode.BadArgs, err)
		}
		limit.Bytes = int64(bytes)
	}
	if _, err := quota.ParseLimit(limit.String()); err != nil {
		return exitcode.Errorf(exitcode.BadArgs, "%w: pass --keys or --bytes", err)
	}
	_, err := r.store.Put(ctx, quota.Space+r.args[0], limit.String())
	return err
}

// quotaList asks a member for what is used, since nobody else counts the bytes.
func quotaList(ctx context.Context, r *request) error {
	options := r.dialOptions
	limits, err := r.store.Get(ctx, quota.Space, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	rows := []quotaRow{}
	for _, kv := range limits.Kvs {
		prefix := strings.TrimPrefix(string(kv.GetKey()), quota.Space)
		limit, err := quota.ParseLimit(string(kv.GetValue()))
		if err != nil {
			continue // somebody else's key
		}
		var used [2]float64
		for i, name := range []string{quota.UsedKeys, quota.UsedBytes} {
			if used[i], err = options.Metric(ctx, fmt.Sprintf("%s{prefix=%q}", name, prefix)); err != nil {
				return err
			}
		}
		rows = append(rows, quotaRow{Prefix: prefix, Keys: limit.Keys, Bytes: limit.Bytes, UsedKeys: int64(used[0]), UsedBytes: int64(used[1])})
		if !r.wantsJSON() {
			fmt.Fprintf(r.tool.Out, "%s\t%v, used keys=%.0f bytes=%.0f\n", prefix, limit, used[0], used[1])
		}
	}
	if r.wantsJSON() {
		return json.NewEncoder(r.tool.Out).Encode(rows)
	}
	return nil
}
