package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// The payload of a log has for each entry four unsigned varints (term, time in nanoseconds since
// 1970, revision, size) and then the data. The indexes follow from the name.

// maxEntry is the size of the largest message between members.
const maxEntry = 1 << 30

func writeEntries(w io.Writer, entries []tail.Entry) error {
	var head []byte
	for _, e := range entries {
		head = binary.AppendUvarint(head[:0], e.Term)
		head = binary.AppendUvarint(head, uint64(e.Time.UnixNano()))
		head = binary.AppendUvarint(head, uint64(e.Revision))
		head = binary.AppendUvarint(head, uint64(len(e.Data)))
		if _, err := w.Write(head); err != nil {
			return err
		}
		if _, err := w.Write(e.Data); err != nil {
			return err
		}
	}
	return nil
}

// readEntries calls visit for every entry of a log.
func readEntries(r *bufio.Reader, log catalog.Object, visit func(tail.Entry) error) error {
	for index := log.First; ; index++ {
		e, err := readEntry(r)
		if err != nil {
			return unexpected(err)
		}
		e.Index = index
		if err := visit(e); err != nil {
			return err
		}
		if index < log.Last {
			continue
		}
		if mark(e) != log.Mark || e.Revision != log.Revision {
			return errors.New("its last entry does not match its name")
		}
		return nil
	}
}

func readEntry(r *bufio.Reader) (e tail.Entry, err error) {
	var nanoseconds, revision, size uint64
	for _, field := range []*uint64{&e.Term, &nanoseconds, &revision, &size} {
		*field, err = binary.ReadUvarint(r)
		if err != nil {
			return e, err
		}
	}
	if size > maxEntry {
		return e, errors.New("an entry is too large")
	}
	data := bytes.NewBuffer(make([]byte, 0, min(size, 1<<20)+bytes.MinRead)) // grows with what really comes
	_, err = io.CopyN(data, r, int64(size))
	e.Time, e.Revision, e.Data = time.Unix(0, int64(nanoseconds)), int64(revision), data.Bytes()
	return e, err
}

// mark identifies an entry, so that a member can tell whether a backup ends with its own history.
func mark(e tail.Entry) uint64 {
	sum := sha256.New()
	for _, number := range []uint64{e.Index, e.Term, uint64(e.Revision)} {
		sum.Write(binary.BigEndian.AppendUint64(nil, number))
	}
	sum.Write(e.Data)
	return binary.BigEndian.Uint64(sum.Sum(nil))
}
