package mvcc

// lacksChanges reports whether changes of revision rev, with which the list begins, are known to
// be missing. Release 0.2.0 did not store the deletions at the revision of a compaction.
func lacksChanges(changes []*Version, rev int64) bool {
	count := 0
	for count < len(changes) && changes[count].Mod == rev {
		count++
	}
	if count == 0 {
		return rev > 1 // the first revision has none
	}
	return int(changes[count-1].Sub) != count-1
}
