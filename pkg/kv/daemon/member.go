package daemon

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/gateway"
	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
	"github.com/corebox-os/corebox/pkg/kv/internal/v3api"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// memberConfig says how the member itself runs.
func (s *service) memberConfig(ctx context.Context) (server.Config, error) {
	c := s.config
	checkStart, gated := c.Gates["InitialCorruptCheck"]
	start := server.Config{
		Dir: c.Dir, Name: c.Name, PeerURLs: c.AdvertisePeer.Strings(), ClientURLs: c.AdvertiseClient.Strings(),
		Existing: c.ClusterState == "existing", Token: c.ClusterToken, Heartbeat: c.Heartbeat, Election: c.Election, Quota: c.Quota, Log: s.log,
		MaxLearners: int(c.MaxLearners), LooseMembership: !c.StrictReconfig, CheckHashes: c.CorruptCheck, CheckStart: checkStart || !gated,
		MemoryQuota: c.MemoryQuota, ValueCache: c.ValueCache, Retention: c.InitialRetention, PeerSource: c.PeerSource(),
		KeepTail: c.Backup.URL != "", DefragmentAbove: c.DefragmentAbove, Reserve: c.AccessPolicy != "",
		Policy: cluster.Policy{Voters: int(c.Voters), Away: c.ReplaceVoterAfter},
	}
	if s.peer != nil {
		start.PeerTLS = s.peer.Client()
	}
	if err := linkLog(c.Dir, c.LogDir); err != nil {
		return start, err
	}
	if s.begun = server.Exists(c.Dir); s.begun {
		s.log.WithField("data-dir", c.Dir).Info("server has already been initialized")
		start.InitialCluster, _ = config.ParseCluster(c.InitialCluster) // whom to ask, if damage hides the members
		return start, nil
	}
	first, err := s.firstMembers(ctx)
	if err != nil {
		return start, err
	}
	start.InitialCluster, err = config.ParseCluster(first)
	return start, err
}

func (s *service) requestTimeout() time.Duration { return 5*time.Second + 2*s.config.Election }

// openAPI makes the servers for gRPC and for the same as JSON.
func (s *service) openAPI() (err error) {
	c := s.config
	s.callers, err = identity.New(s.member, identity.Config{
		Token: c.AuthToken, TTL: time.Duration(c.TokenTTL) * time.Second, Cost: int(c.BcryptCost), Certificates: c.Client.RequireCert,
	})
	if err != nil {
		return err
	}
	s.calls = calls{slow: c.SlowRequest, timed: c.Metrics == "extensive", log: s.log}
	s.json = gateway.New(2 * int64(c.MaxRequestBytes))
	s.json.Intercept(s.calls.unary, s.calls.stream)
	unary, stream := s.guard.intercept(s.calls.unary, s.calls.stream)
	connections := rpc.Config{Unary: unary, Stream: stream, MaxStreams: c.MaxStreams, MinPing: c.KeepaliveMinTime}
	if c.KeepaliveExpire > 0 {
		connections.Silence, connections.Patience = c.KeepaliveInterval, c.KeepaliveExpire
	}
	s.rpc = v3api.New(s.member, v3api.Config{
		MaxRequestBytes: int(c.MaxRequestBytes), MaxTxnOps: int(c.MaxTxnOps), Election: c.Election, ProgressNotify: c.WatchProgress,
		Replicas: c.Voters > 0, Callers: s.callers, JSON: s.json, RPC: connections, Log: s.log, Problems: s.backupProblems,
	})
	s.calls.learn(s.rpc)
	return nil
}
