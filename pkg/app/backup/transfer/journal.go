package transfer

// An SQLiteJournal is a file that SQLite has left beside a mounted file, in a container of a host that is no node.
type SQLiteJournal struct {
	Service, Target string // of the Mount
	Suffix          string
	Content         []byte
}

// The suffixes that the names of SQLite's journals add to the name of their database.
const (
	RollbackSuffix = "-journal"
	WALSuffix      = "-wal"
)

// JournalSuffixes returns them in the order in which SQLite recovers.
func JournalSuffixes() []string { return []string{RollbackSuffix, WALSuffix} }
