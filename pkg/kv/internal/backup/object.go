// Package backup writes and reads continuous backups of a store: snapshots, and the log between
// them. The daemon runs a Shipper; package snapshot restores with a Reader. Package catalog
// names the objects, and docs/adr/0043-kv-backups.md describes the format.
package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

// An object is a line of JSON and a payload, compressed with zstd, and then encrypted with age.

const format = 1

type header struct {
	Format   int    `json:"format"`
	Name     string `json:"name"`               // so that no object can stand in for another
	Previous string `json:"previous,omitempty"` // the log before this one, so that a missing one can be named
}

// newEncoder returns a compressor for one goroutine. The small window keeps its memory low.
func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
}

// seal writes an object. It is encrypted if there are recipients.
func seal(w io.Writer, encoder *zstd.Encoder, recipients []age.Recipient, h header, payload func(io.Writer) error) error {
	finish := func() error { return nil }
	if len(recipients) > 0 {
		encrypted, err := age.Encrypt(w, recipients...)
		if err != nil {
			return err
		}
		w, finish = encrypted, encrypted.Close
	}
	encoder.Reset(w)
	defer encoder.Reset(nil)
	h.Format = format
	if err := json.NewEncoder(encoder).Encode(h); err != nil {
		return err
	}
	if err := payload(encoder); err != nil {
		return err
	}
	if err := encoder.Close(); err != nil {
		return err
	}
	return finish()
}

// errNoIdentity is no damage of the object.
var errNoIdentity = errors.New("it is encrypted: pass the private key with --identity")

// unseal calls read with an object's payload, and then checks the object to its end. What read
// got is not to be trusted unless unseal returns nil.
func unseal(r io.Reader, o catalog.Object, identities []age.Identity, read func(header, *bufio.Reader) error) error {
	if o.Encrypted {
		if len(identities) == 0 {
			return errNoIdentity
		}
		plain, err := age.Decrypt(r, identities...)
		if err != nil {
			return err
		}
		r = plain
	}
	decoder, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(64<<20))
	if err != nil {
		return err
	}
	defer decoder.Close()
	payload := bufio.NewReaderSize(decoder, 64<<10)
	h, err := readHeader(payload)
	if err != nil {
		return err
	}
	if h.Name != o.Name() {
		return fmt.Errorf("it has the content of %q", h.Name)
	}
	if err := read(h, payload); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, payload)
	return err
}

func readHeader(r *bufio.Reader) (h header, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return h, unexpected(err)
	}
	if err := json.Unmarshal(line, &h); err != nil {
		return h, fmt.Errorf("invalid header: %w", err)
	}
	if h.Format != format {
		return h, fmt.Errorf("it has format %d: use the release of kvctl that wrote it, or a later one", h.Format)
	}
	return h, nil
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
