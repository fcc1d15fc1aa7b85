package squashfs

import (
	"bytes"
	"fmt"
	"io"

	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// An unpacker unpacks one block, which has at most limit bytes then.
type unpacker func(packed []byte, limit int) ([]byte, error)

func unpackerFor(compressor uint16) (unpacker, error) {
	names := []string{"none", "gzip", "lzma", "lzo", "xz", "lz4", "zstd"}
	switch compressor {
	case 1:
		return stream(func(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) }), nil
	case 4:
		return stream(func(r io.Reader) (io.Reader, error) { return xz.NewReader(r) }), nil
	case 6:
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(largest), zstd.WithDecoderLowmem(true))
		if err != nil {
			return nil, err
		}
		return func(packed []byte, limit int) ([]byte, error) {
			content, err := d.DecodeAll(packed, nil)
			if err == nil && len(content) > limit {
				err = wrong("a block has more than %d bytes", limit)
			}
			return content, err
		}, nil
	}
	if int(compressor) < len(names) {
		return nil, fmt.Errorf("cannot read squashfs with %s: make it with -comp xz, gzip or zstd", names[compressor])
	}
	return nil, wrong("unknown compression type %d", compressor)
}

func stream(open func(io.Reader) (io.Reader, error)) unpacker {
	return func(packed []byte, limit int) ([]byte, error) {
		r, err := open(bytes.NewReader(packed))
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
		if err == nil && len(content) > limit {
			err = wrong("a block has more than %d bytes", limit)
		}
		return content, err
	}
}
