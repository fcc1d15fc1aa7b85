package blob

// A Store is a directory of content. Its methods may be called from several goroutines.
type Store struct{ dir string }
