package dbfile

import (
	"context"
	"encoding/binary"
	"io"
)

// This file plays a rollback journal back, as section 3 of https://www.sqlite.org/fileformat2.html describes it.

const (
	journalMagic      = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
	journalHeaderSize = 28
	// lockOffset is where SQLite locks a database. No page is stored there.
	lockOffset = 1 << 30
	// maxSuperName is the longest path that SQLite opens.
	maxSuperName = 512
)

// A segment is the header of some records. The sizes count only in the journal's first segment.
type segment struct {
	records, nonce       uint32
	pages                uint32 // of the database before the transaction
	sectorSize, pageSize int64
}

// readSegment fails with io.EOF at a header that was not synced, whose records have not reached the database.
func readSegment(journal *io.SectionReader, offset int64) (segment, error) {
	var header [journalHeaderSize]byte
	if _, err := journal.ReadAt(header[:], offset); err != nil {
		return segment{}, err
	}
	if string(header[:len(journalMagic)]) != journalMagic {
		return segment{}, io.EOF
	}
	word := func(at int) uint32 { return binary.BigEndian.Uint32(header[at:]) }
	return segment{records: word(8), nonce: word(12), pages: word(16), sectorSize: int64(word(20)), pageSize: int64(word(24))}, nil
}

// superJournal returns the path of the file that commits a transaction over several databases by its removal, or "".
func superJournal(journal *io.SectionReader) (string, error) {
	var trailer [16]byte
	end := journal.Size() - int64(len(trailer))
	if _, err := journal.ReadAt(trailer[:], end); err != nil {
		return "", err
	}
	length, sum := int64(binary.BigEndian.Uint32(trailer[0:])), binary.BigEndian.Uint32(trailer[4:])
	if string(trailer[8:]) != journalMagic || length > min(maxSuperName, end) {
		return "", nil
	}
	name := make([]byte, length)
	if _, err := journal.ReadAt(name, end-length); err != nil {
		return "", err
	}
	var signed, unsigned uint32 // SQLite adds C's char, whose sign depends on the architecture
	for _, b := range name {
		signed, unsigned = signed+uint32(int8(b)), unsigned+uint32(b)
	}
	if sum != signed && sum != unsigned {
		return "", nil
	}
	return string(name), nil
}

// rollBack takes an unfinished transaction out of a database. It can be repeated after an interruption.
// exists looks for a path of the program that has written the journal.
func rollBack(ctx context.Context, db database, journal *io.SectionReader, exists func(name string) bool) error {
	first, err := readSegment(journal, 0)
	if err != nil {
		return unlessEnd(err)
	}
	if !isPageSize(first.pageSize) || !isPowerOfTwo(first.sectorSize, 32, maxPageSize) || first.sectorSize > journal.Size() {
		return nil
	}
	super, err := superJournal(journal)
	if err != nil {
		return err
	}
	if super != "" && !exists(super) { // the transaction has committed
		return nil
	}
	size := int64(first.pages) * first.pageSize
	if err := db.admit(size, journal.Size()); err != nil {
		return err
	}
	if err := unlessEnd(restorePages(ctx, db, journal, first)); err != nil {
		return err
	}
	return db.Truncate(size)
}

// restorePages fails with io.EOF where the journal ends or is torn.
func restorePages(ctx context.Context, db database, journal *io.SectionReader, first segment) error {
	record := make([]byte, 4+first.pageSize+4)
	content := record[4 : 4+first.pageSize]
	for offset := int64(0); ; offset = (offset + first.sectorSize - 1) / first.sectorSize * first.sectorSize {
		s, err := readSegment(journal, offset)
		if err != nil {
			return err
		}
		offset += first.sectorSize
		for range s.records { // without syncs, SQLite writes the highest number here
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if _, err := journal.ReadAt(record, offset); err != nil {
				return err
			}
			offset += int64(len(record))
			page := binary.BigEndian.Uint32(record)
			place := (int64(page) - 1) * first.pageSize
			if page == 0 || place == lockOffset { // which begins the name of a super-journal
				return io.EOF
			}
			if page > first.pages {
				continue
			}
			if recordChecksum(s.nonce, content) != binary.BigEndian.Uint32(record[4+first.pageSize:]) {
				return io.EOF
			}
			if _, err := db.WriteAt(content, place); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

func recordChecksum(nonce uint32, content []byte) uint32 {
	for at := len(content) - 200; at > 0; at -= 200 {
		nonce += uint32(content[at])
	}
	return nonce
}
