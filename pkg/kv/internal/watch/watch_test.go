package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

func change(store *mvcc.Store, f func(*mvcc.Txn)) {
	txn := store.Begin()
	f(txn)
	txn.Commit()
}

func put(store *mvcc.Store, key, value string) {
	change(store, func(txn *mvcc.Txn) { txn.Put([]byte(key), []byte(value), 0) })
}

func inside(key, from, to []byte) bool {
	return bytes.Compare(key, from) >= 0 && (to == nil || bytes.Compare(key, to) < 0)
}

// TestRanges compares the lookup with a look at every range, while ranges come and go.
func TestRanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	r := ranges{keys: map[string]*group{}}
	all := map[*group]bool{}
	for range 3000 {
		from := fmt.Appendf(nil, "%03d", random.IntN(300))
		to := fmt.Appendf(nil, "%03d", random.IntN(300))
		switch random.IntN(4) {
		case 0:
			to = nil
		case 1:
			to = append(bytes.Clone(from), 0)
		}
		g := r.get(from, to)
		if again := r.get(from, to); again != g {
			t.Fatalf("the range %q to %q has two groups", from, to)
		}
		all[g] = true
		if len(all) > 100 {
			for old := range all {
				r.remove(old)
				delete(all, old)
				break
			}
		}
		key := fmt.Appendf(nil, "%03d", random.IntN(300))
		found := map[*group]bool{}
		for g := range r.holding(key) {
			if !all[g] || found[g] || !inside(key, g.from, g.to) {
				t.Fatalf("%q found %q to %q wrongly", key, g.from, g.to)
			}
			found[g] = true
		}
		for g := range all {
			if inside(key, g.from, g.to) && !found[g] {
				t.Fatalf("%q did not find %q to %q", key, g.from, g.to)
			}
		}
	}
	n := 0
	for range r.all() {
		n++
	}
	if n != len(all) {
		t.Errorf("%d groups, want %d", n, len(all))
	}
}

type want struct {
	from, to []byte
	start    int64
	got      []*mvcc.Version
}

// TestEveryChangeOnce has clients with many watchers, from revisions of the past and the
// future, look after what is new now and then. Each watcher has to get everything in its
// range, in order, and the whole of a revision at once.
func TestEveryChangeOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	store := mvcc.New()
	hub := New(source{Store: store})
	var streams []*Stream
	var wants []*want
	for range 5 {
		streams = append(streams, hub.NewStream())
	}
	serve := func(s *Stream) {
		rev, err := s.Serve(func(w *Watcher, c *Changes) error {
			x := w.Tag.(*want)
			if n := len(x.got); n > 0 && x.got[n-1].Mod >= c.Versions[0].Mod {
				t.Fatalf("revision %d comes after %d", c.Versions[0].Mod, x.got[n-1].Mod)
			}
			if last := c.Versions[len(c.Versions)-1].Mod; c.Rev < last {
				t.Fatalf("changes up to %d hold one of %d", c.Rev, last)
			}
			x.got = append(x.got, c.Versions...)
			return nil
		})
		if err != nil || rev > store.View().Rev {
			t.Fatal(rev, err)
		}
	}
	key := func() []byte { return fmt.Appendf(nil, "%02d", random.IntN(100)) }
	for range 5000 {
		switch random.IntN(10) {
		case 0:
			x := &want{from: key(), to: key(), start: max(1, store.View().Rev+random.Int64N(100)-50)}
			if random.IntN(2) == 0 {
				x.to = append(bytes.Clone(x.from), 0)
			}
			if len(wants) < 200 {
				wants = append(wants, x)
				streams[random.IntN(5)].Watch(x.from, x.to, x.start, x)
			}
		case 1, 2, 3:
			serve(streams[random.IntN(5)])
		case 4, 5:
			hub.Publish()
		default:
			change(store, func(txn *mvcc.Txn) {
				for range 1 + random.IntN(3) {
					txn.Put(key(), nil, 0)
				}
				if random.IntN(4) == 0 {
					txn.Delete(key(), key())
				}
			})
		}
	}
	hub.Publish()
	for _, s := range streams {
		serve(s)
		if serve(s); len(s.Ready()) > 1 {
			t.Error("there is still something")
		}
	}
	all, err := store.View().Changes(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range wants {
		var wanted []*mvcc.Version
		for _, v := range all {
			if v.Mod >= x.start && inside(v.Key(), x.from, x.to) {
				wanted = append(wanted, v)
			}
		}
		if !slices.Equal(wanted, x.got) {
			t.Fatalf("%q to %q from %d got %d changes, want %d", x.from, x.to, x.start, len(x.got), len(wanted))
		}
	}
	for _, s := range streams {
		s.Close()
	}
	for g := range hub.ranges.all() {
		t.Errorf("%q to %q is still watched", g.from, g.to)
	}
}

// TestInParts reads a long history: other watchers of the stream get theirs in between.
func TestInParts(t *testing.T) {
	store := mvcc.New()
	for i := range 3 * maxVersions {
		put(store, fmt.Sprint("a", i), "")
	}
	hub := New(source{Store: store})
	s := hub.NewStream()
	s.Watch([]byte("a"), []byte("b"), 1, "long")
	s.Watch([]byte("b"), nil, 0, "short")
	put(store, "b", "")
	hub.Publish()
	var order []string
	for range 4 {
		<-s.Ready()
		rev, err := s.Serve(func(w *Watcher, c *Changes) error {
			order = append(order, fmt.Sprint(w.Tag, len(c.Versions), w.Behind()))
			return nil
		})
		if err != nil || rev != store.View().Rev {
			t.Error(rev, err)
		}
		if len(s.behind) == 0 {
			break
		}
	}
	if got, want := fmt.Sprint(order), "[short1 false long1000 true long1000 true long1000 false]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestCompacted(t *testing.T) {
	store := mvcc.New()
	for range 10 {
		put(store, "a", "")
	}
	hub := New(source{Store: store})
	s := hub.NewStream()
	idle := s.Watch([]byte("idle"), []byte("idle\x00"), 0, nil)
	if _, err := store.Compact(8); err != nil {
		t.Fatal(err)
	}
	hub.Publish()
	for start, compacted := range map[int64]int64{7: 8, 8: 0} {
		s.Watch([]byte("a"), []byte("b"), start, nil)
		_, err := s.Serve(func(w *Watcher, c *Changes) error {
			if c.Compacted != compacted {
				t.Errorf("a watch from %d is told of a compaction at %d, want %d", start, c.Compacted, compacted)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	// One that has missed nothing goes on, however old the revision where it began.
	put(store, "idle", "")
	hub.Publish()
	put(store, "idle", "")
	hub.Publish()
	_, err := s.Serve(func(w *Watcher, c *Changes) error {
		if w != idle || len(c.Versions) != 2 {
			t.Errorf("%v gets %d changes, compacted %d", w == idle, len(c.Versions), c.Compacted)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if _, err := hub.Wait(t.Context(), []byte("a"), nil, 3); !errors.Is(err, mvcc.ErrCompacted) {
		t.Error(err)
	}
}

// source is a store that changes once.
type source struct {
	*mvcc.Store
	changed chan struct{}
}

func (s source) Changed() <-chan struct{} {
	select {
	case <-s.changed:
		return nil
	default:
		return s.changed
	}
}

func TestWait(t *testing.T) {
	store := mvcc.New()
	s := source{store, make(chan struct{})}
	hub := New(s)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		hub.Run(ctx)
		close(done)
	}()
	found := make(chan *Changes)
	go func() {
		c, _ := hub.Wait(ctx, []byte("a"), []byte("b"), 2)
		found <- c
	}()
	put(store, "b", "")
	put(store, "a", "1")
	close(s.changed)
	if c := <-found; c == nil || len(c.Versions) != 1 || string(c.Versions[0].Value()) != "1" {
		t.Errorf("%+v", c)
	}
	stop()
	<-done
	if _, err := hub.Wait(ctx, []byte("x"), nil, 0); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
