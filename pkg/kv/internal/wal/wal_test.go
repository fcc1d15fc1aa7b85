package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal/waltest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func entry(index, term uint64, size int) *raftpb.Entry {
	data := bytes.Repeat([]byte{byte(index)}, size)
	return &raftpb.Entry{Index: proto.Uint64(index), Term: proto.Uint64(term), Type: raftpb.EntryNormal.Enum(), Data: data}
}

func hard(term, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: proto.Uint64(term), Vote: proto.Uint64(1), Commit: proto.Uint64(commit)}
}

func sameEntries(a, b []*raftpb.Entry) bool {
	return slices.EqualFunc(a, b, func(a, b *raftpb.Entry) bool {
		return a.GetIndex() == b.GetIndex() && a.GetTerm() == b.GetTerm() && a.GetType() == b.GetType() && bytes.Equal(a.Data, b.Data)
	})
}

// TestPowerCuts appends, overrules, resets and releases, and cuts the power between any two
// steps and in the middle of writes: what was acknowledged is always there, and nothing but
// the one frame that was under way may be there as well.
func TestPowerCuts(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+200; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			disk := waltest.New(random)
			log, state, err := wal.Open(disk, 8<<10)
			if err != nil || state.Hard != nil || len(state.Entries) != 0 {
				t.Fatalf("a new log: %+v, %v", state, err)
			}
			var kept []*raftpb.Entry // acknowledged
			var state1 *raftpb.HardState
			next, term, released := uint64(1), uint64(1), uint64(0)
			for range 150 {
				switch random.IntN(12) {
				case 0: // power fails in the middle of a write
					torn := entry(next, term, random.IntN(3000))
					disk.PowerFails = true
					log.Append(nil, []*raftpb.Entry{torn})
					disk.Crash()
					log, state, err = wal.Open(disk, 8<<10)
					if err != nil {
						t.Fatal(err)
					}
					if n := len(state.Entries); n > 0 && state.Entries[n-1].GetIndex() == next {
						kept, next = append(kept, torn), next+1 // it got through, whole
					}
				case 1: // power fails between writes
					disk.Crash()
					log, state, err = wal.Open(disk, 8<<10)
					if err != nil {
						t.Fatal(err)
					}
				case 2: // a new leader overrules the last entries
					term++
					if back := uint64(random.IntN(3)); next > released+back+1 && len(kept) > int(back) {
						next -= back
						kept = kept[:len(kept)-int(back)]
					}
					fallthrough
				default:
					var entries []*raftpb.Entry
					for range 1 + random.IntN(3) {
						entries = append(entries, entry(next, term, random.IntN(1200)))
						next++
					}
					state1 = hard(term, next-1)
					if err := log.Append(state1, entries); err != nil {
						t.Fatal(err)
					}
					kept = append(kept, entries...)
					continue
				case 3:
					released = max(released, next-1-uint64(random.IntN(int(min(next, 5)))))
					if err := log.Release(released); err != nil {
						t.Fatal(err)
					}
					continue
				case 4:
					next += 100
					released = next - 1
					if err := log.Reset(nil); err != nil {
						t.Fatal(err)
					}
					kept = nil
					continue
				}
				// The log may begin before what was released, never behind it.
				from := 0
				for from < len(kept) && len(state.Entries) > 0 && kept[from].GetIndex() < state.Entries[0].GetIndex() {
					from++
				}
				if from > 0 && kept[from-1].GetIndex() > released {
					t.Fatalf("entry %d is gone, released were %d", kept[from-1].GetIndex(), released)
				}
				if !sameEntries(state.Entries, kept[from:]) {
					t.Fatalf("%d entries came back, want %d", len(state.Entries), len(kept[from:]))
				}
				if state1 != nil && state.Hard.GetTerm() != state1.GetTerm() {
					t.Fatalf("the hard state is %v, want %v", state.Hard, state1)
				}
			}
		})
	}
}

func TestDamage(t *testing.T) {
	disk := waltest.New(nil)
	log, _, err := wal.Open(disk, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(10) {
		if err := log.Append(nil, []*raftpb.Entry{entry(i+1, 1, 1000)}); err != nil {
			t.Fatal(err)
		}
	}
	names, _ := disk.List()
	segment := disk.File(names[0])
	// In the segment's head, in a frame's header, in its data, in a later frame.
	for _, at := range []int{3, 64 + 1, 64 + 30, 5000} {
		segment[at] ^= 1
		if _, state, err := wal.Open(disk, 1<<20); !errors.Is(err, wal.ErrDamaged) {
			t.Errorf("a flipped bit at %d is not seen: %d entries, %v", at, len(state.Entries), err)
		}
		segment[at] ^= 1
	}
}

func TestFailedLogTakesNothing(t *testing.T) {
	disk := waltest.New(nil)
	log, _, err := wal.Open(disk, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	disk.PowerFails = true
	if err := log.Append(nil, []*raftpb.Entry{entry(1, 1, 1)}); err == nil {
		t.Fatal("a failed sync is no error")
	}
	disk.PowerFails = false
	if err := log.Append(nil, []*raftpb.Entry{entry(2, 1, 1)}); err == nil {
		t.Error("the log goes on after a failed sync")
	}
}

func TestDir(t *testing.T) {
	path := t.TempDir()
	var want []*raftpb.Entry
	var released uint64
	for round := range uint64(3) {
		dir, err := wal.NewDir(path, 32<<10)
		if err != nil {
			t.Fatal(err)
		}
		log, state, err := wal.Open(dir, 32<<10)
		if err != nil {
			t.Fatal(err)
		}
		// What was released may be gone, nothing else.
		if n := len(want) - len(state.Entries); n < 0 || n > int(released) || !sameEntries(state.Entries, want[n:]) {
			t.Fatalf("round %d: %d entries came back, want %d without some of the first %d", round, len(state.Entries), len(want), released)
		}
		for i := range uint64(40) {
			e := entry(round*40+i+1, round+1, 3000)
			if i == 7 {
				e = entry(round*40+i+1, round+1, 100_000) // larger than a segment
			}
			want = append(want, e)
			if err := log.Append(hard(round+1, 0), []*raftpb.Entry{e}); err != nil {
				t.Fatal(err)
			}
		}
		released = round*40 + 20
		if err := log.Release(released); err != nil {
			t.Fatal(err)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
