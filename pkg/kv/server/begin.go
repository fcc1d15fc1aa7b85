package server

import "github.com/corebox-os/corebox/pkg/kv/internal/cluster"

// Begin fills a data directory as the first Start of a first member does, but asks no other
// member and runs nothing. When there is a store's file already, the new cluster begins with
// what it holds: package snapshot uses that.
func Begin(config Config) error {
	s := &Server{config: config.withDefaults()}
	first, me, err := s.config.first()
	if err != nil {
		return err
	}
	content, err := s.writeFirst(first)
	if err != nil {
		return err
	}
	// Members that begin with different data, or with none, must not take each other for one
	// cluster: raft would hold their first entries for equal.
	if !s.blankStore() {
		me.Cluster, me.Restored = cluster.ID([]uint64{me.Cluster, content}), true
	}
	return me.write(s.config.Dir)
}
