package v3api

import (
	"io"
	"net"
	"testing"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// start runs a member alone and returns it, and etcd's client connected to it.
func start(t testing.TB, config Config) (*server.Server, *clientv3.Client) {
	t.Helper()
	log := logrus.New()
	log.SetOutput(io.Discard)
	s, err := server.Start(server.Config{Dir: t.TempDir(), Log: logrus.NewEntry(log)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	if _, err := s.Read(t.Context()); err != nil { // there is a leader
		t.Fatal(err)
	}
	config.Log = logrus.NewEntry(log)
	return s, connect(t, New(s, config))
}

func connect(t testing.TB, g *rpc.Server) *clientv3.Client {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go g.Serve(listener)
	t.Cleanup(g.Stop)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{listener.Addr().String()}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func put(t testing.TB, client *clientv3.Client, key, value string, options ...clientv3.OpOption) *clientv3.PutResponse {
	t.Helper()
	resp, err := client.Put(t.Context(), key, value, options...)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}
