package archive

import (
	"bufio"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/ulikunitz/xz"
)

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// A gzipReader reads members one after another, and skips zeros after each.
type gzipReader struct {
	source *bufio.Reader
	member *gzip.Reader
	err    error
}

func newGzipReader(source *bufio.Reader) (io.Reader, error) {
	member, err := gzip.NewReader(source)
	return &gzipReader{source: source, member: member}, err
}

func (r *gzipReader) Read(p []byte) (n int, err error) {
	for n == 0 && len(p) > 0 && r.err == nil {
		r.member.Multistream(false)
		if n, r.err = r.member.Read(p); r.err == io.EOF {
			r.err = r.nextMember()
		}
	}
	return n, r.err
}

func (r *gzipReader) nextMember() error {
	for {
		if b, err := r.source.ReadByte(); err != nil {
			return err
		} else if b != 0 {
			break
		}
	}
	if err := r.source.UnreadByte(); err != nil {
		return err
	}
	return unexpected(r.member.Reset(r.source))
}

// An xzReader detects truncation. The decoder takes the end of its input within a stream for
// the end of that stream, and then looks for another. So it meets the end of a complete file
// once and that of a truncated file again; TestTruncated holds it to this at every offset.
type xzReader struct {
	decoder *xz.Reader
	err     error
}

func newXzReader(source io.Reader) (io.Reader, error) {
	decoder, err := xz.NewReader(&endsOnce{Reader: source})
	return &xzReader{decoder: decoder}, err
}

func (r *xzReader) Read(p []byte) (n int, err error) {
	if r.err == nil {
		n, r.err = r.decoder.Read(p)
	}
	return n, r.err
}

type endsOnce struct {
	io.Reader
	ended bool
}

func (r *endsOnce) Read(p []byte) (int, error) {
	if r.ended {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := r.Reader.Read(p)
	if n > 0 && err == io.EOF {
		return n, nil
	}
	r.ended = err == io.EOF
	return n, err
}
