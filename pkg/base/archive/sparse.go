package archive

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// An extent is a part of a file that holds data.
type extent struct{ offset, length int64 }

// maxExtents keeps a member's map within the 1 MiB that archive/tar reads.
const maxExtents = 20_000

const tarBlock = 512

// PackSparse is Pack with holes left out, as in GNU tar's sparse format 1.0.
func PackSparse(w io.Writer, file, name string) error {
	return packWhole(w, &Packer{Raw: w}, file, name)
}

// extents returns where a file of the given size has data. ok is false if it has no holes or
// the file system cannot tell. Of too many holes the smallest are treated as data.
func extents(file *os.File, size int64) (all []extent, ok bool) {
	defer func() { _, _ = file.Seek(0, io.SeekStart) }()
	for at := int64(0); at < size; {
		start, err := file.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || err == nil && start >= size {
			break
		}
		end, endErr := file.Seek(start, unix.SEEK_HOLE)
		if err != nil || endErr != nil || end <= start {
			return nil, false
		}
		at = min(end, size)
		all = append(all, extent{start, at - start})
	}
	for gap := int64(4096); len(all) > maxExtents; gap *= 2 {
		merged := all[:1]
		for _, e := range all[1:] {
			if last := &merged[len(merged)-1]; e.offset-last.offset-last.length <= gap {
				last.length = e.offset + e.length - last.offset
			} else {
				merged = append(merged, e)
			}
		}
		all = merged
	}
	return all, size > 0 && (len(all) != 1 || all[0].length != size)
}

// sparse writes a member past p.Writer, which cannot write this format.
func (p *Packer) sparse(file *os.File, h *tar.Header, data []extent) error {
	data = append(data, extent{h.Size, 0}) // GNU tar takes the size from the last one
	index, stored := fmt.Appendf(nil, "%d\n", len(data)), int64(0)
	for _, e := range data {
		index, stored = fmt.Appendf(index, "%d\n%d\n", e.offset, e.length), stored+e.length
	}
	index = append(index, make([]byte, -len(index)&(tarBlock-1))...)
	header, err := sparseHeader(*h, int64(len(index))+stored)
	if err = errors.Join(err, p.Writer.Flush()); err != nil {
		return err
	}
	if _, err := p.Raw.Write(append(header, index...)); err != nil {
		return err
	}
	for _, e := range data {
		if _, err := io.CopyN(p.Raw, io.NewSectionReader(file, e.offset, e.length), e.length); err != nil {
			return fmt.Errorf("cannot pack %s: %w", h.Name, err)
		}
	}
	if p.Done != nil {
		p.Done(h)
	}
	_, err = p.Raw.Write(make([]byte, -stored&(tarBlock-1)))
	return err
}

// sparseHeader encodes the header of a member with stored bytes. archive/tar drops the records
// GNU.sparse.*, so they are encoded under a random prefix of the same length, which is then
// replaced; PAX records have no checksum.
func sparseHeader(h tar.Header, stored int64) ([]byte, error) {
	const prefix = "GNU.sparse."
	stand := ("A" + rand.Text())[:len(prefix)] // sorts before the other records, as prefix does
	records := map[string]string{stand + "major": "1", stand + "minor": "0", stand + "name": h.Name, stand + "realsize": strconv.FormatInt(h.Size, 10)}
	maps.Copy(records, h.PAXRecords)
	h.PAXRecords, h.Size, h.Format = records, stored, tar.FormatPAX
	var encoded bytes.Buffer
	err := tar.NewWriter(&encoded).WriteHeader(&h)
	return bytes.ReplaceAll(encoded.Bytes(), []byte(stand), []byte(prefix)), err
}
