package dbfile

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
)

// This file applies a write-ahead log, as section 4 of https://www.sqlite.org/fileformat2.html describes it.

const (
	walMagic        = 0x377f0682 // plus 1 if the checksums read big-endian words
	walVersion      = 3007000
	walHeaderSize   = 32
	frameHeaderSize = 24
)

// A wal reads the frames of a log in order.
type wal struct {
	*io.SectionReader
	pageSize int64
	order    binary.ByteOrder
	salts    uint64
	sum      checksum // up to the last frame that was read
	buffer   []byte
}

// A frame is a new version of one page.
type frame struct {
	page    uint32 // from 1
	commit  uint32 // the pages of the database if the frame ends a transaction, and otherwise 0
	content []byte
}

type checksum [2]uint32

func (c checksum) add(order binary.ByteOrder, data []byte) checksum {
	for ; len(data) > 0; data = data[8:] {
		c[0] += order.Uint32(data) + c[1]
		c[1] += order.Uint32(data[4:]) + c[0]
	}
	return c
}

func storedChecksum(data []byte) checksum {
	return checksum{binary.BigEndian.Uint32(data), binary.BigEndian.Uint32(data[4:])}
}

// openWAL fails with io.EOF for a log that SQLite would take for empty.
func openWAL(log *io.SectionReader) (wal, error) {
	var header [walHeaderSize]byte
	if _, err := log.ReadAt(header[:], 0); err != nil {
		return wal{}, err
	}
	magic, version := binary.BigEndian.Uint32(header[0:]), binary.BigEndian.Uint32(header[4:])
	w := wal{SectionReader: log, order: binary.LittleEndian}
	w.pageSize, w.salts = int64(binary.BigEndian.Uint32(header[8:])), binary.BigEndian.Uint64(header[16:])
	if magic == walMagic+1 {
		w.order = binary.BigEndian
	}
	w.sum = checksum{}.add(w.order, header[:24])
	if magic&^1 != walMagic || !isPageSize(w.pageSize) || w.sum != storedChecksum(header[24:]) {
		return wal{}, io.EOF
	}
	if version != walVersion {
		return wal{}, errForeign
	}
	w.buffer = make([]byte, frameHeaderSize+w.pageSize)
	return w, nil
}

// read takes the indexes from 0 in order. It fails with io.EOF at a frame that is torn, or is left from an earlier log.
func (w *wal) read(ctx context.Context, index int64) (frame, error) {
	if ctx.Err() != nil {
		return frame{}, context.Cause(ctx)
	}
	if _, err := w.ReadAt(w.buffer, walHeaderSize+index*int64(len(w.buffer))); err != nil {
		return frame{}, err
	}
	header := w.buffer[:frameHeaderSize]
	f := frame{page: binary.BigEndian.Uint32(header[0:]), commit: binary.BigEndian.Uint32(header[4:]), content: w.buffer[frameHeaderSize:]}
	w.sum = w.sum.add(w.order, header[:8]).add(w.order, f.content)
	if f.page == 0 || binary.BigEndian.Uint64(header[8:]) != w.salts || w.sum != storedChecksum(header[16:]) {
		return frame{}, io.EOF
	}
	return f, nil
}

// lastCommit returns how many frames belong to complete transactions, and the pages of the database after those transactions.
func (w wal) lastCommit(ctx context.Context) (frames int64, pages uint32, err error) {
	for index := int64(0); ; index++ {
		f, err := w.read(ctx, index)
		if err != nil {
			return frames, pages, unlessEnd(err)
		}
		if f.commit != 0 {
			frames, pages = index+1, f.commit
		}
	}
}

// checkpoint writes the committed frames of a log to its database. It can be repeated after an interruption.
func checkpoint(ctx context.Context, db database, log *io.SectionReader) error {
	w, err := openWAL(log)
	if err != nil {
		return unlessEnd(err)
	}
	frames, pages, err := w.lastCommit(ctx)
	if err != nil || frames == 0 {
		return err
	}
	size := int64(pages) * w.pageSize
	if err := db.admit(size, frames*w.pageSize); err != nil {
		return err
	}
	for index := range frames {
		f, err := w.read(ctx, index)
		if errors.Is(err, io.EOF) {
			return errors.New("it has changed while it was read")
		}
		if err != nil {
			return err
		}
		if f.page > pages { // a later transaction has cut it off
			continue
		}
		if _, err := db.WriteAt(f.content, int64(f.page-1)*w.pageSize); err != nil {
			return err
		}
	}
	return db.Truncate(size)
}
