package server

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// routes is what members ask each other, beside raft's messages. Those who join ask before
// they belong to the cluster.
func (s *Server) routes() []peer.Route {
	return []peer.Route{
		{Path: partRoute, Handler: http.HandlerFunc(s.takePart)},
		{Path: installRoute, Handler: http.HandlerFunc(s.installDownload)},
		{Path: copyRoute, Handler: http.HandlerFunc(s.sendCopy)},
		{Path: valueRoute, Handler: peer.Answer(s.lend)},
		{Path: backupRoute, Handler: http.HandlerFunc(s.answerBackup)},
		{Path: "/lease/renew-all", Handler: peer.Answer(s.RenewAll)},
		{Path: "/lease/renew", Handler: peer.Answer(s.Renew)},
		{Path: "/lease/left", Handler: peer.Answer(s.answerTimeToLive)},
		{Path: "/members/promote", Handler: peer.Answer(s.answerPromote)},
		{Path: "/defragment", Handler: peer.Answer(s.answerDefragment)},
		{Path: "/hashkv", Handler: peer.Answer(s.answerHashKV)},
		{Path: "/verify", Handler: peer.Answer(s.answerVerify)},
		{Path: "POST /version", Handler: peer.Answer(s.answerVersion), Open: true},
		{Path: "/join", Handler: peer.Answer(s.giveSeat), Open: true},
		{Path: "/members", Handler: jsonOf(func() any { return s.Cluster().JSON() }), Open: true},
		{Path: "/version", Handler: jsonOf(func() any { return s.Versions() }), Open: true},
	}
}

func jsonOf(value func() any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(value())
	})
}

// Versions returns what this member and its cluster speak, in etcd's numbers.
func (s *Server) Versions() version.Versions {
	v := version.Versions{Server: version.Version, Cluster: s.Cluster().Version, Storage: backend.StorageVersion}
	v.Cluster = cmp.Or(v.Cluster, "not_decided")
	return v
}

func (s *Server) answerPromote(ctx context.Context, id uint64) (struct{}, error) {
	return struct{}{}, s.PromoteMember(ctx, id)
}

type hashAnswer struct {
	Hash      uint32 `json:"hash"`
	Compacted int64  `json:"compacted"`
	At        int64  `json:"at"`
}

func (s *Server) answerHashKV(ctx context.Context, rev int64) (hashAnswer, error) {
	hash, compacted, at, err := s.HashKV(ctx, rev)
	return hashAnswer{hash, compacted, at}, err
}
