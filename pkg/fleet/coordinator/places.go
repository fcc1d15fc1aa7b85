package coordinator

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// sweepPlaces deletes the debts that a node has paid, and the records of a removed node once no recovery can need them.
func (c *coordinator) sweepPlaces(ctx context.Context) error {
	for group, debts := range c.Debts {
		unpaid := c.Unpaid(group)
		op := clientv3.OpPut(layout.Owed+group, records.Encode(unpaid))
		switch len(unpaid) {
		case 0:
			op = clientv3.OpDelete(layout.Owed + group)
		case len(debts):
			continue
		}
		if _, err := c.write(ctx, op); err != nil {
			return err
		}
	}
	for node := range c.Places {
		if _, isMember := c.Nodes[node]; isMember || c.IsDataNode(node) {
			continue
		}
		if _, err := c.write(ctx, clientv3.OpDelete(layout.Places+node), keys.Unchanged(layout.Nodes+node, 0)); err != nil {
			return err
		}
	}
	return nil
}
