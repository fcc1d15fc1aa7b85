package payload

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/update/payload/internal/delta"
)

// magic starts every chunk. Its last byte is the format's version.
const magic = "CBP1"

// A header precedes the patch in every chunk, in little-endian order. It repeats what is
// the same for the whole payload, so that resuming needs no earlier chunk.
type header struct {
	Magic           [4]byte
	PatchSize       uint32
	OldRoot, OldUKI uint32            // sizes of the source; 0 in a full payload
	Target          [sha256.Size]byte // Image.digest
	Next            [sha256.Size]byte // hash of the next chunk; zero in the last
}

const (
	headerSize = 16 + 2*sha256.Size
	maxChunk   = headerSize + delta.MaxPatch
)

// digest ties a payload to the files that it yields.
func (img Image) digest() [sha256.Size]byte {
	text := []byte(img.RootHash)
	for _, b := range []Blob{img.Root, img.Verity, img.UKI, img.Loader} {
		text = fmt.Appendf(text, " %d %s", b.Size, b.SHA256)
	}
	return sha256.Sum256(text)
}

// readChunk reads one chunk of at most limit bytes into buf, if it fits there, and
// checks its hash. Only the bounded PatchSize is used before that.
func readChunk(r io.Reader, buf []byte, limit int64, hash string) (h header, patch []byte, err error) {
	limit = min(limit, int64(len(buf)))
	if limit < headerSize {
		return h, nil, corrupt("it extends past the end of the payload")
	}
	if err := readFull(r, buf[:headerSize]); err != nil {
		return h, nil, err
	}
	if _, err := binary.Decode(buf, binary.LittleEndian, &h); err != nil {
		return h, nil, err
	}
	if string(h.Magic[:]) != magic {
		return h, nil, corrupt("its format is %q, not %q", h.Magic, magic)
	}
	size := headerSize + int64(h.PatchSize)
	if size > limit {
		return h, nil, corrupt("it claims %d bytes of at most %d", size, limit)
	}
	if err := readFull(r, buf[headerSize:size]); err != nil {
		return h, nil, err
	}
	if got := hexSum(buf[:size]); got != hash {
		return h, nil, corrupt("its SHA-256 is %s, not %s", got, hash)
	}
	return h, buf[headerSize:size], nil
}

func readFull(r io.Reader, buf []byte) error {
	_, err := io.ReadFull(r, buf)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the payload is truncated: %w", io.ErrUnexpectedEOF)
	}
	return err
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}
