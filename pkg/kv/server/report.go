package server

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// Members exchange reports through POST /version, which the first release answers too.

type versionRequest struct {
	To     uint64         `json:"to"`
	From   cluster.Report `json:"from"`
	Leader bool           `json:"leader"` // the sender leads, so its cluster has a quorum
	// Shipped is the last entry that the sender knows to be in the backups.
	Shipped uint64 `json:"shipped,omitempty"`
	// FirstID is the ID that a member at these peer URLs gives itself without data, if the sender's
	// cluster has or had a member of that ID.
	FirstID uint64 `json:"firstID,omitempty"`
	// Leaderless says that the sender reaches no leader.
	Leaderless bool `json:"leaderless,omitempty"`
}

type versionResponse struct {
	version.Versions
	Report cluster.Report `json:"corebox"`
}

func (s *Server) report() cluster.Report {
	return cluster.Report{
		Cluster: s.ClusterID(), Member: s.ID(), Level: cluster.FeatureLevel, Applied: s.Applied(),
		Agreement: s.Cluster().Agreement, DiskLow: s.diskLow.Load(),
		Stopping: s.stopping.Load() || s.Damage() != nil, // it leaves as soon as it can
	}
}

func (s *Server) answerVersion(ctx context.Context, r versionRequest) (versionResponse, error) {
	s.learnShipped(r)
	return versionResponse{s.Versions(), s.report()}, s.fence(ctx, r)
}

// askOthers calls all other members at once, and returns the responses that came in time.
func askOthers[Request, Response any](ctx context.Context, s *Server, limit time.Duration, path string, request func(id uint64) Request) map[uint64]Response {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var mu sync.Mutex
	var calls sync.WaitGroup
	responses := map[uint64]Response{}
	for _, m := range s.Members() {
		if m.ID == s.ID() {
			continue
		}
		calls.Go(func() {
			var response Response
			if s.network.Call(ctx, m.ID, path, request(m.ID), &response) == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[m.ID] = response
			}
		})
	}
	calls.Wait()
	return responses
}

// poll returns the reports of the reachable members, this one included, and the oldest etcd
// version among them.
func (s *Server) poll(ctx context.Context) (map[uint64]cluster.Report, string) {
	own := s.report()
	reports, oldest := map[uint64]cluster.Report{s.ID(): own}, semver.New(version.Version)
	request := func(id uint64) versionRequest {
		return versionRequest{id, own, s.Leader() == s.ID(), s.shipped(), s.firstID(id), s.isLeaderless()}
	}
	for id, response := range askOthers[versionRequest, versionResponse](ctx, s, s.config.Election, "/version", request) {
		r := response.Report
		if r.Member == id {
			s.fenceRecovered(ctx, r)
		}
		theirs, err := semver.NewVersion(response.Server)
		if err != nil || r.Level > 0 && (r.Cluster != own.Cluster || r.Member != id || r.Agreement.Founding.Foreign(own.Agreement.Founding)) {
			continue // something else listens at its address
		}
		reports[id] = r
		if theirs.LessThan(*oldest) {
			oldest = theirs
		}
	}
	return reports, fmt.Sprintf("%d.%d.0", oldest.Major, oldest.Minor)
}

// fitMembers returns those of ids that are reachable, have disk space and are not stopping.
func (s *Server) fitMembers(ctx context.Context, ids []uint64) []uint64 {
	reports, _ := s.poll(ctx)
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool {
		r, ok := reports[id]
		return !ok || !r.Fit()
	})
}
