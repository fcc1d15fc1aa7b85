package mvcc

// Extent returns the number of keys plus the number of changes since the last compaction: no
// single read looks at more versions than that.
func (v *View) Extent() int { return v.keys.Len() + len(v.changes) }

// Visits returns how many versions Range looks at.
func (v *View) Visits(from, to []byte, rev int64) int {
	if rev <= 0 || rev >= v.Rev {
		return v.keys.Count(from, to)
	}
	n := 0
	for it := range v.keys.All(from, to) {
		for version := it.Value; version != nil; version = version.prev.Load() {
			if n++; version.Mod <= rev {
				break
			}
		}
	}
	return n
}
