package server

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// copyBeforeStart replaces a database with which the member cannot even start, as one without a manifest.
// The files must be closed.
func (s *Server) copyBeforeStart() error {
	least, err := wal.Check(wal.ReadOnlyDir(s.file("log")), wal.Owner{})
	if err != nil {
		return err
	}
	founding, urls, err := s.recallCluster()
	if err != nil {
		return err
	}
	network := peer.New(peer.Config{
		Cluster: s.me.Cluster, ID: s.me.Member, TLS: s.config.PeerTLS, Source: s.config.PeerSource, Timeout: 3 * s.config.Election,
		Founding: func() uint64 { return founding }, Refused: func(context.Context, error) {}, Log: s.config.Log,
	})
	defer network.Close()
	network.SetMembers(urls)
	for pause := s.config.Election; ; pause *= 2 { // the others may be starting, or repairing themselves
		_, err := s.fetchCopy(context.Background(), network, slices.Sorted(maps.Keys(urls)), least)
		if err == nil {
			return s.applyRemedy(replace)
		}
		if len(urls) < 2 || needsNewID(err) || errors.Is(err, errNoSpaceForCopy) || pause > 8*s.config.Election {
			return err
		}
		time.Sleep(pause)
	}
}

// recallCluster reads the founding and the peer URLs from what is left. If the founding is wrong, the
// others refuse this member. Without one, it could mix its log with the database of another history.
func (s *Server) recallCluster() (founding uint64, urls map[uint64][]string, err error) {
	file, err := backend.OpenDamaged(s.file("db"), s.me.owner(), backend.ErrDamaged, 0, 0)
	if err != nil {
		file, err = backend.OpenUnverified(s.file("db"), 0, 0)
	}
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = file.Close() }() // it is only read
	agreement, err := cluster.Agreement{}.Merge(file.Get(backend.Cluster, "agreement"))
	if err != nil || agreement.Founding.ID == 0 {
		return 0, nil, errors.New("the database no longer tells which cluster it belongs to")
	}
	urls = map[uint64][]string{}
	err = file.Each(backend.Members, func(_, value []byte) error {
		var m cluster.Member
		if json.Unmarshal(value, &m) == nil {
			urls[m.ID] = m.PeerURLs
		}
		return nil
	})
	return agreement.Founding.ID, urls, err
}
