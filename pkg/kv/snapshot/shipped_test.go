package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// shipped is a member whose backups go to a directory, encrypted.
type shipped struct {
	t        *testing.T
	member   *server.Server
	dir, key string
	data     string     // the member's directory
	tail     *tail.Tail // if not nil, it is shipped in place of the member's
	config   backup.Config
	shipper  *backup.Shipper
	stop     func()
	away     atomic.Bool // the target fails
	refusals atomic.Int64
}

type unreliable struct {
	objects.Store
	away     *atomic.Bool
	refusals *atomic.Int64
}

func (u unreliable) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if u.away.Load() {
		u.refusals.Add(1)
		return errors.New("connection refused")
	}
	return u.Store.Put(ctx, name, r, size)
}

func quietMember(t *testing.T, config server.Config) *server.Server {
	log := logrus.New()
	log.SetOutput(io.Discard)
	config.Log = logrus.NewEntry(log)
	member, err := server.Start(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = member.Stop() })
	<-member.Ready()
	return member
}

func startShipping(t *testing.T, interval, retention time.Duration) *shipped {
	s := &shipped{t: t, dir: t.TempDir(), data: t.TempDir(), key: filepath.Join(t.TempDir(), "key")}
	s.member = quietMember(t, server.Config{Dir: s.data, KeepTail: true, MemoryQuota: 16 << 20})
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // such keys are in use
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.key, []byte(identity.String()+"\r\n"), 0o600))
	store, err := objects.Open(s.dir)
	require.NoError(t, err)
	log := logrus.New()
	log.SetOutput(io.Discard)
	s.config = backup.Config{
		Store: unreliable{store, &s.away, &s.refusals}, Recipients: []age.Recipient{identity.Recipient()},
		Interval: interval, LogInterval: 10 * time.Millisecond, Retention: retention, Log: logrus.NewEntry(log),
	}
	s.takeOver()
	t.Cleanup(func() { s.stop() })
	s.caughtUp()
	return s
}

// takeOver starts a shipper that knows nothing but the tail, as on the next leader.
func (s *shipped) takeOver() {
	shipper, done := backup.NewShipper(s.config, s.member, cmp.Or(s.tail, s.member.Tail())), make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		shipper.Run(ctx, time.Minute)
	}()
	s.shipper, s.stop = shipper, func() {
		cancel()
		<-done
	}
}

func (s *shipped) wait(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("not within a minute: %s; the status is %+v", what, s.shipper.Status())
		}
	}
}

func (s *shipped) caughtUp() {
	s.t.Helper()
	s.wait("the backup is current", func() bool {
		status := s.shipper.Status()
		return status.Revision == s.member.View().Rev && status.Lag == 0 && status.Problem == ""
	})
}

func (s *shipped) do(r *etcdserverpb.InternalRaftRequest) {
	s.t.Helper()
	_, err := s.member.Do(s.t.Context(), r)
	require.NoError(s.t, err)
}

func (s *shipped) put(key string, size int) {
	s.do(&etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte(key), Value: make([]byte, size)}})
}

func (s *shipped) open() *Backups {
	backups, err := OpenBackups(s.dir, []string{s.key})
	require.NoError(s.t, err)
	return backups
}

func (s *shipped) files(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(s.dir, pattern))
	require.NoError(s.t, err)
	return found
}

// restored starts a member from the backups, and returns its whole state.
func (s *shipped) restored(to Point) string {
	s.t.Helper()
	config := server.Config{Dir: filepath.Join(s.t.TempDir(), "data")}
	_, err := s.open().Restore(s.t.Context(), to, Options{Member: config})
	require.NoError(s.t, err)
	member := quietMember(s.t, config)
	defer func() { require.NoError(s.t, member.Stop()) }()
	return stateOf(member)
}

func stateOf(member *server.Server) string {
	var state strings.Builder
	view, users := member.View(), member.Auth().View()
	fmt.Fprintln(&state, "revision", view.Rev, "compacted", view.Compacted, "leases", member.Leases().All(), "auth", users.Revision, users.User("u3") != nil)
	for v := range view.Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
		fmt.Fprintln(&state, string(v.Key()), len(v.Value()), v.Create, v.Mod, v.Count, v.Lease)
	}
	return state.String()
}
