package tail

import "testing"

func TestTailIsBoundedAndConsecutive(t *testing.T) {
	const size = 1000 - overhead
	tail := New(10_000)
	for index := range uint64(25) {
		tail.Append(Entry{Index: 1 + index, Data: make([]byte, size)})
	}
	expect := func(index uint64, maxBytes, count int, kept bool) {
		t.Helper()
		entries, ok := tail.From(index, maxBytes)
		if ok != kept || len(entries) != count || count > 0 && entries[0].Index != index {
			t.Errorf("from %d: %d entries, kept: %t", index, len(entries), ok)
		}
	}
	expect(15, 1<<20, 0, false)
	expect(16, 1<<20, 10, true)
	expect(16, 2500, 3, true)
	expect(26, 1<<20, 0, true)
	if len(tail.Filling()) != 1 || !tail.Large() {
		t.Error("a full tail does not say so")
	}
	tail.Release(20)
	expect(19, 0, 0, false)
	expect(20, 0, 1, true)
	tail.Append(Entry{Index: 90})
	expect(25, 0, 0, false)
	expect(90, 0, 1, true)
}
