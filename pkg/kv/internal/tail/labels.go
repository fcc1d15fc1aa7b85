package tail

import (
	"encoding/binary"
	"time"
)

// The member's log has the entries of a tail, but not their times and revisions. The member stores
// those labels, so that it can fill its tail again after a restart. They are varints: the first
// index, and for each entry how far its term, time and revision are from those before.

// Labels encodes the labels of the entries after an index, and returns the index of the last. It
// returns nil if there are none.
func (t *Tail) Labels(after uint64) (data []byte, last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.entries) == 0 || t.entries[len(t.entries)-1].Index <= after {
		return nil, after
	}
	first := max(after+1, t.entries[0].Index)
	data = binary.AppendVarint(data, int64(first))
	var before [3]int64
	for _, e := range t.entries[first-t.entries[0].Index:] {
		for i, number := range [...]int64{int64(e.Term), e.Time.UnixNano(), e.Revision} {
			data = binary.AppendVarint(data, number-before[i])
			before[i] = number
		}
		last = e.Index
	}
	return data, last
}

// ParseLabels returns the entries that Labels has encoded, without their data.
func ParseLabels(data []byte) (entries []Entry) {
	index, n := binary.Varint(data)
	var numbers [3]int64
	for ; n > 0; index++ {
		for i := range numbers {
			data = data[n:]
			var step int64
			step, n = binary.Varint(data)
			if n <= 0 {
				return entries
			}
			numbers[i] += step
		}
		entries = append(entries, Entry{Index: uint64(index), Term: uint64(numbers[0]), Time: time.Unix(0, numbers[1]), Revision: numbers[2]})
	}
	return entries
}
