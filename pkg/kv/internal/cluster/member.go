package cluster

import (
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A Member is etcd's JSON of one, as it stands in the store's file and among peers.
type Member struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	IsLearner  bool     `json:"isLearner,omitempty"`
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	Returning  bool     `json:"returning,omitempty"` // not etcd's; see Cluster
}

// Wire returns the member as clients get it.
func (m Member) Wire() *etcdserverpb.Member {
	return &etcdserverpb.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner}
}

// JSON returns the members for encoding.
func (c *Cluster) JSON() []Member {
	all := make([]Member, len(c.Members))
	for i, m := range c.Members {
		all[i] = Member{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner,
			Returning: slices.Contains(c.Returning, m.ID),
		}
	}
	return all
}
