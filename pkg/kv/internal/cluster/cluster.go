// Package cluster knows who is a member of the store: names, addresses, who votes, who has
// left, and which version all of them speak. It is pure; package apply plays changes from
// the log into it, and package server decides when to ask for one.
//
// Encodings and ids are etcd's, errors those that its clients get.
package cluster

import (
	"cmp"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Cluster is what the log has said about the members up to one entry. It never changes:
// what changes it returns a new one.
type Cluster struct {
	Members []*etcdserverpb.Member // sorted by id; not to be changed
	Removed []uint64               // sorted; these ids never come back
	// Returning are learners that took the place of a voter and vote again as soon as they
	// have caught up.
	Returning []uint64
	// Version is what all members speak, as 3.7.0; empty until the first leader has found out.
	Version string
	// Downgrade is the version that a downgrade under way goes to, or empty.
	Downgrade string
	// Changed is the entry that last changed Members, 0 for those of the beginning.
	Changed uint64
	// Agreement has the feature level and the founding.
	Agreement Agreement
}

// New returns a cluster of first members.
func New(members []Member) *Cluster {
	c := &Cluster{}
	for _, m := range members {
		c.Members = append(c.Members, m.Wire())
		if m.Returning {
			c.Returning = append(c.Returning, m.ID)
		}
	}
	slices.SortFunc(c.Members, byID)
	return c
}

func byID(a, b *etcdserverpb.Member) int { return cmp.Compare(a.ID, b.ID) }

// Member returns the member with the id, or nil.
func (c *Cluster) Member(id uint64) *etcdserverpb.Member {
	return lists.First(c.Members, func(m *etcdserverpb.Member) bool { return m.ID == id })
}

// At returns the member that listens at one of the URLs, or nil.
func (c *Cluster) At(urls []string) *etcdserverpb.Member {
	return lists.First(c.Members, func(m *etcdserverpb.Member) bool { return shares(m, urls) })
}

func shares(m *etcdserverpb.Member, urls []string) bool {
	return slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(urls, url) })
}

// Voters returns the ids of those who vote.
func (c *Cluster) Voters() []uint64 { return c.ids(false) }

// Learners returns the ids of those who follow without a vote.
func (c *Cluster) Learners() []uint64 { return c.ids(true) }

func (c *Cluster) ids(learner bool) []uint64 {
	var ids []uint64
	for _, m := range c.Members {
		if m.IsLearner == learner {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// ConfState returns the members as raft wants to begin with them.
func (c *Cluster) ConfState() *raftpb.ConfState {
	return &raftpb.ConfState{Voters: c.Voters(), Learners: c.Learners()}
}

// SetAttributes notes a member's name and where clients reach it.
func (c *Cluster) SetAttributes(id uint64, name string, clientURLs []string) *Cluster {
	return c.edit(id, func(m *etcdserverpb.Member) { m.Name, m.ClientURLs = name, clientURLs })
}

// edit returns the cluster with one member changed, or the same when it is not there.
func (c *Cluster) edit(id uint64, change func(*etcdserverpb.Member)) *Cluster {
	i := slices.IndexFunc(c.Members, func(m *etcdserverpb.Member) bool { return m.ID == id })
	if i < 0 {
		return c
	}
	next := *c
	next.Members = slices.Clone(c.Members)
	next.Members[i] = proto.Clone(c.Members[i]).(*etcdserverpb.Member)
	change(next.Members[i])
	return &next
}
