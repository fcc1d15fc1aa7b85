// Package archive reads and writes what files travel in: tar archives and the compression
// around them. An archive comes from somebody else, so an Extractor never touches a file
// outside its folder, whatever names and links the archive holds. The applets tar, gzip,
// xz and zstd use it, and so does everything that unpacks images.
package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/klauspost/pgzip"
	"github.com/ulikunitz/xz"
)

// A Format is a way to compress a stream.
type Format int

// The formats that can be read. Bzip2 cannot be written.
const (
	Plain Format = iota
	Gzip
	Bzip2
	Xz
	Zstd
)

func (f Format) String() string { return [...]string{"plain", "gzip", "bzip2", "xz", "zstd"}[f] }

// ErrReadOnly is returned for a format that can be read but not written.
var ErrReadOnly = errors.New("this format can only be read; use gzip, xz or zstd")

// Detect returns the format of a stream that begins with head, which should be six bytes.
func Detect(head []byte) Format {
	for _, known := range []struct {
		magic  string
		format Format
	}{{"\x1f\x8b", Gzip}, {"\xfd7zXZ\x00", Xz}, {"\x28\xb5\x2f\xfd", Zstd}} {
		if bytes.HasPrefix(head, []byte(known.magic)) {
			return known.format
		}
	}
	// A tar archive starts with a name, which may start with "BZh" too. In bzip2, a level and a block or the end follow.
	if len(head) >= 6 && string(head[:3]) == "BZh" && (string(head[4:6]) == "1A" || string(head[4:6]) == "\x17\x72") {
		return Bzip2
	}
	if len(head) >= 4 && head[0]&0xf0 == 0x50 && bytes.Equal(head[1:4], []byte("\x2a\x4d\x18")) {
		return Zstd // a frame to be skipped, which may come first
	}
	return Plain
}

// FormatOf returns the format that a file name promises.
func FormatOf(name string) Format {
	return map[string]Format{
		".gz": Gzip, ".tgz": Gzip, ".taz": Gzip, ".bz2": Bzip2, ".tbz2": Bzip2, ".tbz": Bzip2,
		".xz": Xz, ".txz": Xz, ".zst": Zstd, ".tzst": Zstd,
	}[path.Ext(name)]
}

// NewReader unpacks r. What stands behind the last stream of a file is an error, except
// zeros, with which tapes were filled.
func (f Format) NewReader(r io.Reader) (io.ReadCloser, error) {
	if f == Plain {
		return io.NopCloser(r), nil
	}
	source := bufio.NewReaderSize(r, 1<<16)
	_, err := source.Peek(4) // the shortest header; some decoders take less for an empty stream
	if err != nil {
		return nil, unexpected(err)
	}
	var unpacked io.Reader
	switch f {
	case Gzip:
		unpacked, err = newGzipReader(source)
	case Bzip2:
		unpacked = bzip2.NewReader(source)
	case Xz:
		unpacked, err = newXzReader(source)
	case Zstd:
		// A window as large as that of zstd --long=31 is refused, so that a stranger's
		// file cannot take two gigabytes.
		d, err := zstd.NewReader(source, zstd.WithDecoderMaxWindow(128<<20), zstd.WithDecoderLowmem(true))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	default:
		unpacked = source
	}
	if err != nil {
		return nil, unexpected(err)
	}
	return io.NopCloser(unpacked), nil
}

// Open finds out how r is compressed and unpacks it.
func Open(r io.Reader) (io.ReadCloser, Format, error) {
	b := bufio.NewReaderSize(r, 1<<16)
	head, err := b.Peek(6)
	if err != nil && err != io.EOF {
		return nil, Plain, err
	}
	format := Detect(head)
	unpacked, err := format.NewReader(b)
	return unpacked, format, err
}

// NewWriter packs into w. Level is that of the format's own tool, 0 for its default;
// threads is how many processors may help, 0 for all.
func (f Format) NewWriter(w io.Writer, level, threads int) (io.WriteCloser, error) {
	switch f {
	case Plain:
		return nopCloser{w}, nil
	case Gzip:
		level = min(cmp.Or(level, 6), 9)
		if threads == 1 {
			return gzip.NewWriterLevel(w, level)
		}
		z, err := pgzip.NewWriterLevel(w, level)
		if err == nil && threads > 1 {
			err = z.SetConcurrency(1<<20, threads)
		}
		return z, err
	case Xz:
		// The level chooses the size of the dictionary, from 1 to 64 MiB.
		return xz.WriterConfig{DictCap: 1 << (17 + min(max(cmp.Or(level, 6), 3), 9))}.NewWriter(w)
	case Zstd:
		options := []zstd.EOption{zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(cmp.Or(level, 3)))}
		if threads > 0 {
			options = append(options, zstd.WithEncoderConcurrency(threads))
		}
		return zstd.NewWriter(w, options...)
	}
	return nil, fmt.Errorf("cannot write %s: %w", f, ErrReadOnly)
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }
