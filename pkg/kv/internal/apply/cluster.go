package apply

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// Names in the bucket Cluster. The first two are etcd's.
const (
	clusterVersion   = "clusterVersion"
	clusterDowngrade = "downgrade"
	clusterChanged   = "changed"   // Cluster.Changed, big endian
	clusterAgreement = "agreement" // Cluster.Agreement as JSON
)

type downgrade struct {
	Target  string `json:"target-version"`
	Enabled bool   `json:"enabled"`
}

// Cluster returns who the members are. Any goroutine may call it.
func (m *Machine) Cluster() *cluster.Cluster { return m.cluster.Load() }

// SetCluster puts another cluster in the place of what there is. It is for the first state
// of a store; all later changes come from the log.
func (m *Machine) SetCluster(next *cluster.Cluster) error {
	old := m.cluster.Swap(next)
	for _, member := range old.Members {
		if next.Member(member.ID) == nil {
			m.batch.Delete(backend.Members, memberKey(member.ID))
		}
	}
	for _, member := range next.JSON() {
		data, err := json.Marshal(member)
		if err != nil {
			return fmt.Errorf("cannot encode a member: %w", err)
		}
		m.batch.Put(backend.Members, memberKey(member.ID), data)
	}
	for _, id := range next.Removed {
		if !slices.Contains(old.Removed, id) {
			m.batch.Put(backend.Removed, memberKey(id), []byte("removed"))
		}
	}
	data, err := json.Marshal(downgrade{next.Downgrade, next.Downgrade != ""})
	if err != nil {
		return err
	}
	m.batch.Put(backend.Cluster, []byte(clusterDowngrade), data)
	m.batch.Put(backend.Cluster, []byte(clusterChanged), binary.BigEndian.AppendUint64(nil, next.Changed))
	if next.Agreement != old.Agreement {
		data, err := json.Marshal(next.Agreement)
		if err != nil {
			return err
		}
		m.batch.Put(backend.Cluster, []byte(clusterAgreement), data)
	}
	if next.Version != "" {
		m.batch.Put(backend.Cluster, []byte(clusterVersion), []byte(next.Version))
	}
	return nil
}

func memberKey(id uint64) []byte { return []byte(strconv.FormatUint(id, 16)) }

// Members plays a change of the members, the entry index of the log. An error says that
// nothing has changed.
func (m *Machine) Members(change cluster.Change, index uint64) error {
	next, err := m.Cluster().Apply(change, index)
	if err != nil {
		return err
	}
	return m.SetCluster(next)
}

// clusterSet plays what the members say about themselves.
func (m *Machine) clusterSet(r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	next := *m.Cluster()
	switch {
	case r.ClusterVersionSet != nil:
		next.Version = r.ClusterVersionSet.Ver
	case r.DowngradeInfoSet != nil:
		next.Downgrade = ""
		if r.DowngradeInfoSet.Enabled {
			next.Downgrade = r.DowngradeInfoSet.Ver
		}
	case r.ClusterMemberAttrSet.GetMember_ID() == 0:
		var err error
		if next.Agreement, err = next.Agreement.Merge([]byte(r.ClusterMemberAttrSet.GetMemberAttributes().GetName())); err != nil {
			return nil, fmt.Errorf("%w: %v", ErrUnknown, err)
		}
	default:
		set := r.ClusterMemberAttrSet
		next = *next.SetAttributes(set.Member_ID, set.MemberAttributes.GetName(), set.MemberAttributes.GetClientUrls())
	}
	return &etcdserverpb.EmptyResponse{}, m.SetCluster(&next)
}

func (m *Machine) loadCluster(b *backend.Backend) error {
	c := &cluster.Cluster{Version: string(b.Get(backend.Cluster, clusterVersion))}
	if data := b.Get(backend.Cluster, clusterChanged); len(data) == 8 {
		c.Changed = binary.BigEndian.Uint64(data)
	}
	if data := b.Get(backend.Cluster, clusterDowngrade); data != nil {
		var d downgrade
		if err := json.Unmarshal(data, &d); err != nil {
			return fmt.Errorf("cannot load the downgrade: %w", err)
		}
		if d.Enabled {
			c.Downgrade = d.Target
		}
	}
	if data := b.Get(backend.Cluster, clusterAgreement); data != nil {
		var err error
		if c.Agreement, err = c.Agreement.Merge(data); err != nil {
			return fmt.Errorf("cannot load the cluster's state, which a newer version of kvd wrote: %w", err)
		}
	}
	var members []cluster.Member
	err := b.Each(backend.Members, func(key, value []byte) error {
		var member cluster.Member
		if err := json.Unmarshal(value, &member); err != nil {
			return fmt.Errorf("member %s: %w", key, err)
		}
		members = append(members, member)
		return nil
	})
	if err != nil {
		return err
	}
	err = b.Each(backend.Removed, func(key, _ []byte) error {
		id, err := strconv.ParseUint(string(key), 16, 64)
		c.Removed = append(c.Removed, id)
		return err
	})
	if err != nil {
		return err
	}
	slices.Sort(c.Removed)
	known := cluster.New(members)
	c.Members, c.Returning = known.Members, known.Returning
	m.cluster.Store(c)
	return nil
}
