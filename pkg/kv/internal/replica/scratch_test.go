package replica_test

// A scratch is an overflow file in memory.
type scratch struct{ data []byte }

func (s *scratch) ReadAt(p []byte, offset int64) (int, error) { return copy(p, s.data[offset:]), nil }

func (s *scratch) WriteAt(p []byte, offset int64) (int, error) {
	s.data = append(s.data[:offset], p...)
	return len(p), nil
}

func (s *scratch) Truncate(size int64) error {
	s.data = s.data[:size]
	return nil
}
