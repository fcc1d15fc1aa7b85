package codec

import (
	"bytes"
	"compress/gzip"
	"io"
	"math"
	"slices"
)

// The stored source of a revision is a gzip stream of its Compose files. The other inputs of the deploy follow in the field
// Extra of empty members (RFC 1952, 2.2). A reader of the stream skips those, so it never prints them with the files.

// AppendInputs returns the stored source.
func AppendInputs(packedFiles, inputs []byte) []byte {
	source := bytes.NewBuffer(packedFiles)
	for piece := range slices.Chunk(inputs, math.MaxUint16) {
		member := gzip.NewWriter(source)
		member.Extra = piece
		_ = member.Close() // a Buffer does not fail
	}
	return source.Bytes()
}

// InputsIn undoes AppendInputs. It unpacks at most limit bytes of each member.
func InputsIn(source []byte, limit int64) (inputs []byte, err error) {
	for rest := bytes.NewReader(source); rest.Len() > 0; {
		member, err := gzip.NewReader(rest)
		if err != nil {
			return nil, err
		}
		member.Multistream(false)
		if _, err := io.Copy(io.Discard, io.LimitReader(member, limit)); err != nil {
			return nil, err
		}
		inputs = append(inputs, member.Extra...)
	}
	return inputs, nil
}
