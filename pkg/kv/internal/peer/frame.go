package peer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// maxFrame is larger than any message can become: entries of about 1 MiB together, or one
// entry of any size that clients may write.
const maxFrame = 1 << 30

// appendFrame adds a message as it goes over a stream: its length as uvarint, then itself as
// protocol buffer.
func appendFrame(b []byte, m *raftpb.Message) ([]byte, error) {
	b = binary.AppendUvarint(b, uint64(proto.Size(m)))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, m)
}

// WriteMessage writes one message, for ReadMessage.
func WriteMessage(w io.Writer, m *raftpb.Message) error {
	data, err := appendFrame(nil, m)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

// ReadMessage returns the next message. The memory it takes grows with what really comes.
func ReadMessage(r *bufio.Reader) (*raftpb.Message, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if size > maxFrame {
		return nil, fmt.Errorf("message of %d bytes is too large", size)
	}
	data := make([]byte, min(size, 2<<20)) // a full append fits, so its entries keep nothing else alive
	for read := 0; ; {
		n, err := io.ReadFull(r, data[read:])
		if err != nil {
			return nil, fmt.Errorf("cannot read a message of %d bytes: %w", size, err)
		}
		if read += n; read == int(size) {
			break
		}
		data = append(data, make([]byte, min(int(size)-read, read))...)
	}
	m, err := decodeMessage(data)
	if err != nil {
		return nil, fmt.Errorf("cannot decode a message: %w", err)
	}
	return m, nil
}
