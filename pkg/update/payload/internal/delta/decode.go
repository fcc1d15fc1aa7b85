package delta

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/update/payload/internal/arith"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/match"
)

// A Decoder applies patches. It reuses its buffers, whose size no input can raise.
type Decoder struct {
	zstd     *zstd.Decoder
	literals []byte

	// Allocated by the first patch with copies.
	model    *model
	copies   []match.Copy
	src, dst []byte
}

// NewDecoder returns a Decoder, which the caller must close.
func NewDecoder() (*Decoder, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxLiterals))
	if err != nil {
		return nil, err
	}
	// With spare capacity zstd uses its faster copy loop up to the end.
	return &Decoder{zstd: z, literals: make([]byte, 0, MaxLiterals+256<<10)}, nil
}

// Close releases the Decoder.
func (d *Decoder) Close() { d.zstd.Close() }

// Decode writes what a patch yields to w, which must limit its size. It returns errors of
// w unchanged; all others, those of src included, are ErrInvalid. A wrong source can
// yield wrong output without an error.
func (d *Decoder) Decode(w io.Writer, src io.ReaderAt, patch []byte) error {
	if len(patch) < 4 || int(binary.LittleEndian.Uint32(patch)) > len(patch)-4 {
		return fmt.Errorf("%w: truncated literals", ErrInvalid)
	}
	end := 4 + int(binary.LittleEndian.Uint32(patch))
	literals, err := d.zstd.DecodeAll(patch[4:end], d.literals)
	if err != nil {
		return fmt.Errorf("%w: cannot decompress literals: %v", ErrInvalid, err)
	}
	if end < len(patch) {
		literals, err = d.applyCopies(w, src, patch[end:], literals)
		if err != nil {
			return err
		}
	}
	_, err = w.Write(literals)
	return err
}

// applyCopies writes everything up to the end of the last copy and returns the literals left.
func (d *Decoder) applyCopies(w io.Writer, src io.ReaderAt, stream, literals []byte) ([]byte, error) {
	if d.model == nil {
		d.model, d.copies = new(model), make([]match.Copy, maxCopies)
		d.src, d.dst = make([]byte, maxCopyLen), make([]byte, maxCopyLen)
	}
	m := d.model
	m.coder.StartDecoding(stream)
	count := m.coder.Uint(kindCount, 0, arith.Context{})
	if count > maxCopies {
		return nil, fmt.Errorf("%w: %d copies exceed the limit of %d", ErrInvalid, count, maxCopies)
	}
	copies := d.copies[:count]
	codeCopies(&m.coder, copies)
	m.reset(copies)
	end := 0
	for _, c := range copies {
		gap := c.To - end
		if gap > len(literals) || c.Len == 0 || c.Len > maxCopyLen {
			return nil, fmt.Errorf("%w: a copy of %d bytes after %d of %d literals", ErrInvalid, c.Len, gap, len(literals))
		}
		was, is := d.src[:c.Len], d.dst[:c.Len]
		n, err := src.ReadAt(was, int64(c.From))
		if n < c.Len {
			return nil, fmt.Errorf("%w: cannot read the source: %v", ErrInvalid, err)
		}
		copy(is, was)
		m.correct(c, was, is)
		if m.coder.Overrun() {
			break
		}
		if _, err := w.Write(literals[:gap]); err != nil {
			return nil, err
		}
		if _, err := w.Write(is); err != nil {
			return nil, err
		}
		literals, end = literals[gap:], c.To+c.Len
	}
	if m.coder.Overrun() || m.coder.Len() > 0 {
		return nil, fmt.Errorf("%w: it was not made for this source", ErrInvalid)
	}
	return literals, nil
}
