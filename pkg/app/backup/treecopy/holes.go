package treecopy

import (
	"errors"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// Holes finds the holes of a file without reading them. It is asked about ascending offsets, and moves the file's offset.
type Holes struct {
	File *os.File
	// The data that was found last, which may be empty.
	start, end int64
}

// Has reports whether a range of the file is all in a hole. It is false in doubt.
func (h *Holes) Has(offset, size int64) bool {
	if offset >= h.end {
		h.start, h.end = h.dataFrom(offset)
	}
	return offset+size <= h.start
}

func (h *Holes) dataFrom(offset int64) (start, end int64) {
	start, err := h.File.Seek(offset, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) { // only a hole is left, up to the end of the file
		start, err = h.File.Seek(0, unix.SEEK_END)
	}
	if err != nil {
		return 0, math.MaxInt64
	}
	end, err = h.File.Seek(start, unix.SEEK_HOLE)
	if err != nil {
		return start, math.MaxInt64
	}
	return start, end
}
