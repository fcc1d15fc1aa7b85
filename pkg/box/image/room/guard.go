package room

import "io"

// Guard returns a reader of content that will be stored in dir. It fails as Check does.
func Guard(dir string, r io.Reader) io.Reader { return guard{dir, r} }

type guard struct {
	dir     string
	content io.Reader
}

func (g guard) Read(b []byte) (int, error) {
	n, err := g.content.Read(b)
	if full := Check(g.dir, int64(n)); full != nil {
		return 0, full
	}
	return n, err
}
