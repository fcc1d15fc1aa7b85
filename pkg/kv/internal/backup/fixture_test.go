package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

const (
	logInterval      = time.Minute
	snapshotInterval = time.Hour
	ownStore         = 7
)

var errAway = errors.New("connection refused")

// A bucket is a target in memory.
type bucket struct {
	mu         sync.Mutex
	data       map[string][]byte
	unfinished map[string]time.Time // uploads, and when they began
	refused    []string             // parts of the names that Put fails for
	withheld   string               // a part of the names that Get fails for, unless it is empty
	unreadable bool
}

func (b *bucket) change(edit func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	edit()
}

func (b *bucket) refuse(parts ...string) { b.change(func() { b.refused = parts }) }

func (b *bucket) Put(_ context.Context, name string, r io.Reader, _ int64) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.ContainsFunc(b.refused, func(part string) bool { return strings.Contains(name, part) }) {
		return errAway
	}
	b.data[name] = data
	return nil
}

func (b *bucket) Get(_ context.Context, name string) (io.ReadCloser, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.withheld != "" && strings.Contains(name, b.withheld) {
		return nil, errAway
	}
	if b.data[name] == nil || b.unreadable {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(b.data[name])), nil
}

func (b *bucket) List(context.Context) (all []objects.Info, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unreadable {
		return nil, errAway
	}
	for name := range b.data {
		all = append(all, objects.Info{Name: name, Size: int64(len(b.data[name]))})
	}
	return all, nil
}

func (b *bucket) Delete(_ context.Context, name string) error {
	b.change(func() { delete(b.data, name) })
	return nil
}

func (b *bucket) Sweep(_ context.Context, abandoned func(string, time.Time) bool) error {
	b.change(func() { maps.DeleteFunc(b.unfinished, abandoned) })
	return nil
}

// A member leads its store, unless its state says otherwise. Entry n has revision n.
type member struct {
	file *backend.Backend

	mu    sync.Mutex
	state memberState
}

type memberState struct {
	applied, store   uint64
	follows, cutOff  bool
	diskLow, filling bool // filling makes the disk low during a snapshot
}

func (m *member) change(edit func(*memberState)) memberState {
	m.mu.Lock()
	defer m.mu.Unlock()
	edit(&m.state)
	return m.state
}

func (m *member) now() memberState { return m.change(func(*memberState) {}) }
func (m *member) ID() uint64       { return 1 }
func (m *member) StoreID() uint64  { return m.now().store }

func (m *member) Leader() uint64 {
	if m.now().follows {
		return 2
	}
	return 1
}

func (m *member) DiskLow() bool {
	low := m.now().diskLow
	m.change(func(s *memberState) { s.diskLow = s.diskLow || s.filling })
	return low
}

func (m *member) Read(context.Context) (*mvcc.View, error) {
	if m.now().cutOff {
		return nil, errAway
	}
	return nil, nil
}

func (m *member) Snapshot(context.Context) (*backend.Snapshot, error) {
	snapshot, err := m.file.Snapshot()
	if err != nil {
		return nil, err
	}
	snapshot.Index = m.now().applied
	snapshot.Revision = int64(snapshot.Index)
	return snapshot, nil
}

// A site is a member that has applied one entry, its shipper and their target.
type site struct {
	t       *testing.T
	member  *member
	tail    *tail.Tail
	bucket  *bucket
	config  Config
	reader  Reader
	shipper *Shipper
	stop    func()
}

// withSite runs a test on a simulated clock.
func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		file, err := backend.Open(t.TempDir() + "/db")
		require.NoError(t, err)
		defer func() { require.NoError(t, file.Close()) }()
		log := logrus.New()
		log.SetOutput(io.Discard)
		s := &site{
			t: t, member: &member{file: file, state: memberState{store: ownStore}}, tail: tail.New(1 << 20),
			bucket: &bucket{data: map[string][]byte{}}, stop: func() {},
		}
		s.config = Config{Store: s.bucket, Interval: snapshotInterval, LogInterval: logInterval, Log: logrus.NewEntry(log)}
		s.reader.Store = s.bucket
		s.apply(1)
		defer func() { s.stop() }()
		test(s)
	})
}

func (s *site) encrypt() {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(s.t, err)
	s.config.Recipients = []age.Recipient{identity.Recipient()}
	s.reader.Identities = append(s.reader.Identities, identity)
}

// start begins with a shipper that knows nothing but the tail, as on the next leader.
func (s *site) start() {
	s.stop()
	s.pass(time.Second) // a chain is named after the time
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	shipper := NewShipper(s.config, s.member, s.tail)
	running.Go(func() { shipper.Run(ctx, time.Minute) })
	s.shipper, s.stop = shipper, func() {
		cancel()
		running.Wait()
	}
	synctest.Wait()
}

// pass advances the simulated clock.
func (s *site) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (s *site) apply(count int) {
	for range count {
		index := s.member.change(func(m *memberState) { m.applied++ }).applied
		s.tail.Append(tail.Entry{Index: index, Term: 1, Time: time.Now(), Revision: int64(index), Data: fmt.Append(nil, index)})
	}
}

// ship applies entries, and waits for their log.
func (s *site) ship(count int) {
	s.apply(count)
	s.pass(logInterval)
}

func (s *site) histories() []*catalog.History {
	all, err := List(s.t.Context(), s.bucket)
	require.NoError(s.t, err)
	return all
}

// holds compares the target with text such as "s1 l1-1; s5 l2-5 / s1". Semicolons separate the
// chains, and slashes the stores.
func (s *site) holds(want string) {
	s.t.Helper()
	var stores []string
	for _, h := range s.histories() {
		var chains []string
		for _, c := range h.Chains {
			var words []string
			for _, o := range c.Objects() {
				words = append(words, short(o))
			}
			chains = append(chains, strings.Join(words, " "))
		}
		stores = append(stores, strings.Join(chains, "; "))
	}
	if got := strings.Join(stores, " / "); got != want {
		s.t.Errorf("the target holds %q, want %q", got, want)
	}
}

func short(o catalog.Object) string {
	if o.Kind == catalog.Snapshot {
		return fmt.Sprint("s", o.Last)
	}
	return fmt.Sprintf("l%d-%d", o.First, o.Last)
}

// object finds one of the first chain by its short name.
func (s *site) object(word string) catalog.Object {
	all := s.histories()[0].Chains[0].Objects()
	return all[slices.IndexFunc(all, func(o catalog.Object) bool { return short(o) == word })]
}

func (s *site) lose(word string) {
	require.NoError(s.t, s.bucket.Delete(s.t.Context(), s.object(word).Name()))
}

// reports compares the status with a revision and with a part of the problem, or "" for none.
func (s *site) reports(revision int64, problem string) {
	s.t.Helper()
	got := s.shipper.Status()
	if got.Revision != revision || !strings.Contains(got.Problem, problem) || (got.Problem == "") != (problem == "") {
		s.t.Errorf("the status is %+v, want revision %d and the problem %q", got, revision, problem)
	}
}
