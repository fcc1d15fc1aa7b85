package server

import (
	"bytes"
	"fmt"
	"net/http"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// A codec compresses a part of a snapshot. Its value is that of the request's parameter.
type codec string

const (
	codecZstd codec = ""   // every release reads it
	codecS2   codec = "s2" // takes a third of the CPU time, and makes nearly twice the bytes
)

// windowBytes is how far back zstd looks. The encoder keeps twice that.
const windowBytes = 256 << 10

// A packer compresses one part while the one before travels, so the slower of the two sets the pace.
// It uses zstd as long as the link leaves time for that.
type packer struct {
	encoder  *zstd.Encoder
	readsS2  bool          // the receiver has said so; release 0.8.0 does not
	zstdTime time.Duration // for the last part that had that codec
	sendTime time.Duration // for the last part that has arrived
}

func newPacker() (*packer, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	return &packer{encoder: encoder}, err
}

// pack reuses the buffer.
func (p *packer) pack(buffer, part []byte) ([]byte, codec) {
	if p.readsS2 && p.sendTime < 2*p.zstdTime { // that time includes the work of the receiver
		return s2.Encode(buffer[:cap(buffer)], part), codecS2
	}
	begin := time.Now()
	buffer = p.encoder.EncodeAll(part, buffer[:0])
	p.zstdTime = time.Since(begin)
	return buffer, codecZstd
}

// An unpacker is reused from part to part, which would otherwise each leave megabytes of garbage.
type unpacker struct {
	decoder *zstd.Decoder // starts no goroutine, so it need not be closed
	body    bytes.Buffer
	part    []byte
}

// readPart fails without a gRPC status, so the sender repeats the part.
func (u *unpacker) readPart(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(partTimeout)) // TCP keepalives remain
	u.body.Reset()
	if _, err := u.body.ReadFrom(http.MaxBytesReader(w, r.Body, 2*partBytes)); err != nil {
		return nil, err
	}
	return u.unpack(u.body.Bytes(), codec(r.URL.Query().Get("codec")))
}

// unpack returns the part until the next call.
func (u *unpacker) unpack(body []byte, c codec) (_ []byte, err error) {
	const limit = 4 * partBytes
	switch c {
	case codecS2:
		size, _ := s2.DecodedLen(body) // Decode reports a bad header
		if size > limit {
			return nil, fmt.Errorf("a part of a snapshot has %d bytes, and the limit is %d", size, limit)
		}
		u.part, err = s2.Decode(u.part[:cap(u.part)], body)
		return u.part, err
	case codecZstd:
		if u.decoder == nil {
			u.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(limit))
			if err != nil {
				return nil, err
			}
		}
		u.part, err = u.decoder.DecodeAll(body, u.part[:0])
		return u.part, err
	}
	return nil, fmt.Errorf("a part of a snapshot has the unknown codec %q", c)
}
