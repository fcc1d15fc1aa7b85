package kvctl

import (
	"context"
	"fmt"

	ucli "github.com/urfave/cli/v2"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/folder"
)

// folders are the verbs for people who look around.
func (t *tool) folders() []*ucli.Command {
	one := operands{0, 1, "too many arguments: give at most one prefix"}
	return []*ucli.Command{
		{
			Name: "ls", ArgsUsage: "[PREFIX]", Usage: "List keys like files, with slashes separating directories",
			Description: t.Name + " ls /\n" + t.Name + " ls /web/",
			Action: t.connected(one, func(ctx context.Context, r *request) error {
				each := func(visit func(string) error) error {
					return folder.Each(ctx, timed{r.store, r}, r.Args().First(), visit)
				}
				if r.wantsJSON() {
					return r.printNames(each)
				}
				return each(func(path string) error {
					_, err := fmt.Fprintln(t.Out, path)
					return err
				})
			}),
		}, {
			Name: "tree", ArgsUsage: "[PREFIX]", Usage: "List keys as a directory tree", Description: t.Name + " tree /web/",
			Action: t.connected(one, func(ctx context.Context, r *request) error {
				each := func(visit func(string) error) error {
					return r.eachKey(ctx, r.Args().First(), func(kv *mvccpb.KeyValue) error { return visit(string(kv.GetKey())) }, clientv3.WithKeysOnly())
				}
				if r.wantsJSON() {
					return r.printNames(each)
				}
				var drawer folder.Drawer
				return each(func(key string) error {
					for _, line := range drawer.Lines(key) {
						fmt.Fprintln(t.Out, line)
					}
					return nil
				})
			}),
		},
	}
}

// timed limits the time of each of many requests.
type timed struct {
	clientv3.KV
	r *request
}

func (t timed) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, cancel := t.r.within(ctx)
	defer cancel()
	return t.KV.Get(ctx, key, options...)
}

// eachKey visits the keys that begin with a prefix, which may be empty, in order.
func (r *request) eachKey(ctx context.Context, prefix string, visit func(*mvccpb.KeyValue) error, options ...clientv3.OpOption) error {
	key, more, err := keyRange([]string{prefix}, true, false)
	if err != nil {
		return err
	}
	for part, err := range r.scan(ctx, key, append(more, options...)...) {
		if err != nil {
			return err
		}
		for _, kv := range part.Kvs {
			if err := visit(kv); err != nil {
				return err
			}
		}
	}
	return nil
}
