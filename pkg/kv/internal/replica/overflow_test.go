package replica

import (
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func overflowing(t *testing.T, limit int64) (*storage, *os.File, []*raftpb.Entry) {
	file, err := os.Create(filepath.Join(t.TempDir(), "overflow"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	s := &storage{MemoryStorage: raft.NewMemoryStorage(), file: file, limit: limit}
	random := rand.New(rand.NewPCG(1, 2))
	all := []*raftpb.Entry{{}}
	for index := uint64(1); index <= 300; index++ {
		all = append(all, &raftpb.Entry{Index: new(index), Term: new(1 + index/70), Data: make([]byte, 1+random.IntN(60_000))})
	}
	if err := s.Append(all[1:]); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ index, needed uint64 }{{10, math.MaxUint64}, {69, 10}, {69, 10}, {200, 20}, {250, 199}} {
		if err := s.compact(step.index, step.needed); err != nil {
			t.Fatal(err)
		}
	}
	return s, file, all
}

func TestOverflowReadsAsTheLog(t *testing.T) {
	s, _, all := overflowing(t, 1<<30)
	if first, _ := s.FirstIndex(); first != 11 {
		t.Fatalf("the log begins at %d, want 11", first)
	}
	for index := uint64(10); index <= 300; index++ {
		if term, err := s.Term(index); err != nil || term != all[index].GetTerm() {
			t.Fatalf("entry %d has term %d: %v", index, term, err)
		}
	}
	for next := uint64(15); next <= 300; {
		entries, err := s.Entries(next, 301, maxMessage)
		if err != nil || len(entries) == 0 {
			t.Fatalf("no entries from %d: %v", next, err)
		}
		for _, e := range entries {
			if !proto.Equal(e, all[next]) {
				t.Fatalf("entry %d came back as %d", next, e.GetIndex())
			}
			next++
		}
	}
	if _, err := s.Term(9); !errors.Is(err, raft.ErrCompacted) {
		t.Errorf("a compacted entry has a term: %v", err)
	}
	if err := s.compact(250, 250); err != nil || s.size != 0 {
		t.Errorf("%d bytes are left after everybody has caught up: %v", s.size, err)
	}
}

func TestOverflowGivesWayToASnapshot(t *testing.T) {
	full, _, _ := overflowing(t, 100_000)
	damaged, file, _ := overflowing(t, 1<<30)
	if _, err := file.WriteAt([]byte{1}, 5000); err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]*storage{"full": full, "damaged": damaged} {
		if _, err := s.Entries(11, 301, maxMessage); !errors.Is(err, raft.ErrCompacted) {
			t.Errorf("the %s file gives entries: %v", name, err)
		}
		if first, _ := s.FirstIndex(); first != 251 {
			t.Errorf("with a %s file the log begins at %d", name, first)
		}
	}
}
