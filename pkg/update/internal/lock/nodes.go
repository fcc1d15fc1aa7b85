package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// nodesPrefix is where a cluster keeps its nodes by name, whether or not they have a member
// of the store. It is layout.Nodes of pkg/cluster, which the updater must not import.
const nodesPrefix = "/corebox/cluster/nodes/"

type nodeRecord struct {
	Name      string `json:"name"`
	MachineID string `json:"machineID"`
}

// findNode returns the name of the record with a machine ID, or "".
func (s Store) findNode(ctx context.Context, machineID, key string, options ...clientv3.OpOption) (string, error) {
	reply, err := s.client.Get(ctx, key, options...)
	if err != nil {
		return "", fmt.Errorf("cannot read the cluster's nodes: %w", err)
	}
	for _, entry := range reply.Kvs {
		var node nodeRecord
		if json.Unmarshal(entry.Value, &node) == nil && node.MachineID == machineID {
			return node.Name, nil
		}
	}
	return "", nil
}

// nodeName returns "" for a node that is in no cluster. That includes a user of a plain etcd
// who may read the lock and nothing else. Most nodes are named after their hosts, which spares them the read of all records.
func (s Store) nodeName(ctx context.Context, h Holder) (name string, err error) {
	if h.Name != "" {
		name, err = s.findNode(ctx, h.ID, nodesPrefix+h.Name)
	}
	if err == nil && name == "" {
		name, err = s.findNode(ctx, h.ID, nodesPrefix, clientv3.WithPrefix())
	}
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return "", nil
	}
	return name, err
}

// formerNodes returns the holders that have left the cluster. A new node with the same name does not inherit the lock.
func (s Store) formerNodes(ctx context.Context, holders []Holder) (former []Holder, err error) {
	for _, h := range holders {
		if h.Node == "" {
			continue
		}
		name, err := s.findNode(ctx, h.ID, nodesPrefix+h.Node)
		if err != nil {
			return nil, err
		}
		if name == "" {
			former = append(former, h)
		}
	}
	return former, nil
}

// DropDeparted removes from a semaphore the holders that Acquire would: nodes that have left
// the cluster, and removed members of the store. It writes nothing.
func (s Store) DropDeparted(ctx context.Context, semaphore *Semaphore) error {
	list, err := s.client.MemberList(ctx)
	if err != nil {
		return fmt.Errorf("cannot list kvd's members: %w", err)
	}
	members := lists.Map(list.Members, func(m *etcdserverpb.Member) Member { return Member{ID: m.ID} })
	semaphore.DropDeparted(members)
	former, err := s.formerNodes(ctx, semaphore.Holders)
	semaphore.drop(former)
	return err
}
