// Package storetest runs a kvd of one member inside a test, without access control.
package storetest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"testing"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/daemon"
)

// A Store runs until the test ends.
type Store struct {
	Stop func()

	t            testing.TB
	dir          string
	client, peer string // URLs
}

// Start starts an empty store. It has a loopback address of its own and ports below the
// ephemeral range, so no other test takes them, not even during a restart.
func Start(t testing.TB) *Store {
	host := fmt.Sprintf("http://127.%d.%d.%d", 1+rand.N(254), rand.N(256), 1+rand.N(254))
	s := &Store{t: t, dir: t.TempDir(), client: host + ":12379", peer: host + ":12380"}
	s.start()
	t.Cleanup(func() { s.Stop() })
	return s
}

func (s *Store) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Store) start() {
	c, err := config.Read([]string{"--name", "m", "--data-dir", s.dir, "--initial-cluster", "m=" + s.peer,
		"--listen-peer-urls", s.peer, "--initial-advertise-peer-urls", s.peer, "--listen-client-urls", s.client, "--advertise-client-urls", s.client}, nil)
	s.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := daemon.Run(ctx, c, Quiet()); err != nil && ctx.Err() == nil {
			s.t.Error(err)
		}
	})
	s.Stop = func() { cancel(); running.Wait() }
}

// Client returns a new client, whose calls wait until the store is up.
func (s *Store) Client() *clientv3.Client {
	client, err := local.Access{Endpoints: []string{s.client}}.Dial()
	s.check(err)
	s.t.Cleanup(func() { _ = client.Close() }) // it reports its own cancellation
	return client
}

// Backup copies the store, and returns a function that takes it back to that copy. Both restart it.
func (s *Store) Backup() (restore func()) {
	backup := s.t.TempDir()
	s.Stop()
	s.check(os.CopyFS(backup, os.DirFS(s.dir)))
	s.start()
	return func() {
		s.Stop()
		s.check(os.RemoveAll(s.dir))
		s.check(os.CopyFS(s.dir, os.DirFS(backup)))
		s.start()
	}
}

// Quiet returns a log that goes nowhere.
func Quiet() *logrus.Entry {
	log := logrus.New()
	log.Out = io.Discard
	return logrus.NewEntry(log)
}
