package server

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// Config says how the member runs. What it says about the cluster matters only at the first
// start, when Dir is empty; later the log knows.
type Config struct {
	Dir        string   // data directory; made when it is missing
	Name       string   // for people; "default" when empty
	PeerURLs   []string // where the other members reach this one; http://localhost:2380 when empty
	ClientURLs []string // where clients reach it; http://localhost:2379 when empty

	// InitialCluster has the peer URLs of each first member, by its name. Only this one
	// when empty.
	InitialCluster map[string][]string
	// Existing is for a member that was added to a running cluster: InitialCluster says
	// where that is.
	Existing bool
	Token    string // tells clusters apart that were made at the same addresses; "etcd-cluster" when empty

	Heartbeat time.Duration // 100 ms when zero
	Election  time.Duration // without a leader, until an election; 1 s when zero
	Quota     int64         // bytes that the store's file may have; 2 GiB when zero, no limit when negative

	// MemoryQuota is how many bytes of memory the keys and their history may take, without the
	// values. It follows from
	// the host's memory and the cgroup's limit when zero; no limit when negative.
	MemoryQuota int64
	// ValueCache is how many bytes of values stay in memory. It follows from MemoryQuota when zero.
	ValueCache int64
	// Reserve lets a full store go on taking the requests that policy.Rights.Essential names.
	Reserve bool
	// Retention becomes cluster.Founding.Retention if this member founds the cluster.
	Retention time.Duration

	// KeepTail keeps the newest applied entries for backups; see Server.Tail.
	KeepTail bool
	// DefragmentAbove is how many unused bytes make the file worth defragmenting; never when zero.
	DefragmentAbove int64

	// Policy has the leader choose who votes.
	Policy cluster.Policy
	// MaxLearners is how many AddMember allows; no limit when zero.
	MaxLearners int
	// LooseMembership allows changes of the members that may cost the cluster its quorum.
	LooseMembership bool

	// CheckHashes is how often the leader compares the keys of all members, and each member
	// verifies its file; never when zero.
	CheckHashes time.Duration
	// CheckStart compares them before the member is ready.
	CheckStart bool

	// Resync is what the last run of this member has ended with, or nil.
	Resync *DamageError

	// PeerTLS is how the member calls the others, for URLs with https.
	PeerTLS *tls.Config
	// PeerSource is the address that it calls them from; nil leaves that to the routes.
	PeerSource net.IP
	Log        *logrus.Entry

	disk func(dir string) (free, total uint64, err error) // diskSpace outside of tests
}

func (c Config) withDefaults() Config {
	c.Name = cmp.Or(c.Name, "default")
	c.Token = cmp.Or(c.Token, "etcd-cluster")
	c.Heartbeat = cmp.Or(c.Heartbeat, 100*time.Millisecond)
	c.Election = cmp.Or(c.Election, time.Second)
	c.Quota = cmp.Or(c.Quota, 2<<30)
	c.MemoryQuota = cmp.Or(c.MemoryQuota, defaultMemoryQuota())
	if c.disk == nil {
		c.disk = diskSpace
	}
	if len(c.PeerURLs) == 0 {
		c.PeerURLs = []string{"http://localhost:2380"}
	}
	if len(c.ClientURLs) == 0 {
		c.ClientURLs = []string{"http://localhost:2379"}
	}
	if len(c.InitialCluster) == 0 {
		c.InitialCluster = map[string][]string{c.Name: c.PeerURLs}
	}
	return c
}

// first returns the cluster that the configuration describes, as all its first members
// compute it, and this member's place in it.
func (c Config) first() (*cluster.Cluster, identity, error) {
	var me identity
	var members []cluster.Member
	for name, urls := range c.InitialCluster {
		m := cluster.Member{ID: cluster.MemberID(urls, c.Token, time.Time{}), Name: name, PeerURLs: urls}
		if name == c.Name {
			me.Member = m.ID
		}
		members = append(members, m)
	}
	all := cluster.New(members)
	me.Cluster = cluster.ID(all.Voters())
	if me.Member == 0 {
		return nil, me, fmt.Errorf("cannot bootstrap the cluster: --initial-cluster does not include this member, %s", c.Name)
	}
	if me.Member != cluster.MemberID(c.PeerURLs, c.Token, time.Time{}) {
		return nil, me, fmt.Errorf("cannot bootstrap the cluster: --initial-cluster has %s at %s, but --initial-advertise-peer-urls is %s",
			c.Name, strings.Join(c.InitialCluster[c.Name], ","), strings.Join(c.PeerURLs, ","))
	}
	return all, me, nil
}
