package etcdwal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A writer makes segments as etcd does.
type writer struct {
	crc  uint32
	data []byte
}

func (w *writer) record(kind uint64, data []byte) {
	if kind != sumRecord {
		w.crc = checksum(w.crc, data)
	}
	rec := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), kind)
	rec = protowire.AppendVarint(protowire.AppendTag(rec, 2, protowire.VarintType), uint64(w.crc))
	if data != nil {
		rec = protowire.AppendBytes(protowire.AppendTag(rec, 3, protowire.BytesType), data)
	}
	header := uint64(len(rec))
	padding := (8 - len(rec)%8) % 8
	if padding > 0 {
		header |= uint64(0x80|padding) << 56
	}
	w.data = binary.LittleEndian.AppendUint64(w.data, header)
	w.data = append(append(w.data, rec...), make([]byte, padding)...)
}

func (w *writer) entry(term, index uint64, text string) {
	data, err := proto.Marshal(&raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: &term, Index: &index, Data: []byte(text)})
	if err != nil {
		panic(err)
	}
	w.record(entryRecord, data)
}

// cut begins the next segment and returns the last one, with the zeros behind it.
func (w *writer) cut() []byte {
	data := append(w.data, make([]byte, 4096)...)
	w.data = nil
	w.record(sumRecord, nil)
	return data
}

// directory has two segments: entries 1 to 3 of term 1, and 3 to 5 of term 2, by a leader
// that had not known the old third.
func directory(t *testing.T) (dir string, last string) {
	dir = t.TempDir()
	w := &writer{}
	w.record(sumRecord, nil)
	w.record(1, []byte("metadata"))
	w.entry(1, 1, "a")
	w.entry(1, 2, "b")
	w.entry(1, 3, strings.Repeat("c", 2000))
	first := w.cut()
	w.entry(2, 3, "C")
	w.record(3, []byte("state"))
	w.entry(2, 4, "D")
	w.entry(2, 5, strings.Repeat("E", 2000))
	last = filepath.Join(dir, fmt.Sprintf("%016x-%016x.wal", 1, 4))
	for name, data := range map[string][]byte{fmt.Sprintf("%016x-%016x.wal", 0, 0): first, filepath.Base(last): w.cut()} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, last
}

func read(dir string, after uint64) string {
	entries, err := Entries(dir, after)
	if err != nil {
		return err.Error()
	}
	text := ""
	for _, e := range entries {
		text += fmt.Sprintf("%d%.1s", e.GetIndex(), e.Data)
	}
	return text
}

func TestEntries(t *testing.T) {
	dir, last := directory(t)
	for after, want := range map[uint64]string{0: "1a2b3C4D5E", 2: "3C4D5E", 3: "4D5E", 4: "5E", 5: "", 9: ""} {
		if got := read(dir, after); got != want {
			t.Errorf("after %d: %s, want %s", after, got, want)
		}
	}
	if err := os.Remove(filepath.Join(dir, fmt.Sprintf("%016x-%016x.wal", 0, 0))); err != nil {
		t.Fatal(err)
	}
	if got := read(dir, 1); !strings.Contains(got, "entry 3 follows entry 1") {
		t.Errorf("with a gap: %s", got)
	}
	if got := read(dir, 3); got != "4D5E" {
		t.Errorf("without the first segment: %s", got)
	}
	if err := os.Remove(last); err != nil {
		t.Fatal(err)
	}
	if got := read(dir, 3); !strings.Contains(got, "cannot find a WAL") {
		t.Errorf("without a log: %s", got)
	}
}

// TestDamage cuts the last write short, which is no fault, and flips bits, which is one.
func TestDamage(t *testing.T) {
	dir, last := directory(t)
	whole, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	begin := strings.Index(string(whole), "EEEE")
	for _, test := range []struct {
		name   string
		change func([]byte) []byte
		want   string
	}{
		{"file ends early", func(b []byte) []byte { return b[:begin+100] }, "3C4D"},
		{"last sectors are missing", func(b []byte) []byte { clear(b[1536:]); return b }, "3C4D"},
		{"a bit in the last entry", func(b []byte) []byte { b[begin] ^= 1; return b }, ErrDamaged.Error()},
		{"a bit in the first entry", func(b []byte) []byte { b[strings.Index(string(b), "C")] ^= 1; return b }, ErrDamaged.Error()},
	} {
		if err := os.WriteFile(last, test.change([]byte(string(whole))), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := read(dir, 2); got != test.want && !(test.want == ErrDamaged.Error() && strings.Contains(got, test.want)) {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

func FuzzSegment(f *testing.F) {
	w := &writer{}
	w.record(sumRecord, nil)
	w.entry(1, 1, "a")
	f.Add(w.cut())
	f.Add([]byte{1, 0, 0, 0, 0, 0, 0, 0x87})
	f.Fuzz(func(t *testing.T, data []byte) {
		r := &reader{}
		if err := r.segment(data, false); err != nil && !errors.Is(err, ErrDamaged) {
			t.Error(err)
		}
		if err := (&reader{}).segment(data, true); err != nil && !errors.Is(err, ErrDamaged) {
			t.Error(err)
		}
	})
}
