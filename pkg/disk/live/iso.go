package live

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// ISOSector is the block size of ISO 9660.
const ISOSector = 2048

// ErrNotISO is returned for a file or device that does not hold a live ISO.
var ErrNotISO = errors.New("it is not a corebox ISO")

// ReadISO returns the files of a live ISO by their names in lower case. Such an ISO has only a root
// directory, of one sector (ECMA-119, sections 8.4 and 9.1).
func ReadISO(r io.ReaderAt) (map[string]*io.SectionReader, error) {
	const descriptorSector, rootRecord, nameAt = 16, 156, 33
	sector := make([]byte, ISOSector)
	_, err := r.ReadAt(sector, descriptorSector*ISOSector)
	if errors.Is(err, io.EOF) {
		return nil, ErrNotISO
	} else if err != nil {
		return nil, err
	}
	if string(sector[:6]) != "\x01CD001" || strings.TrimSpace(string(sector[40:72])) != Label {
		return nil, ErrNotISO
	}
	root := extent(r, sector[rootRecord:])
	if _, err := root.ReadAt(sector, 0); err != nil {
		return nil, fmt.Errorf("cannot read the ISO's directory: %w", err)
	}
	files := map[string]*io.SectionReader{}
	for rest := sector; len(rest) > nameAt && rest[0] != 0; rest = rest[rest[0]:] {
		length, nameEnd := int(rest[0]), nameAt+int(rest[nameAt-1])
		if length > len(rest) || nameEnd > length {
			return nil, errors.New("cannot read the ISO's directory: it is damaged")
		}
		name, isFile := strings.CutSuffix(string(rest[nameAt:nameEnd]), ";1")
		if isFile {
			files[strings.ToLower(strings.TrimSuffix(name, "."))] = extent(r, rest)
		}
	}
	return files, nil
}

// extent returns the data that a directory record points to.
func extent(r io.ReaderAt, record []byte) *io.SectionReader {
	start, size := binary.LittleEndian.Uint32(record[2:]), binary.LittleEndian.Uint32(record[10:])
	return io.NewSectionReader(r, int64(start)*ISOSector, int64(size))
}
