package rpc

import (
	"bufio"
	"encoding/binary"
	"math"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MaxBuffered is the largest response, in bytes, that is encoded in one piece. A larger one is
// encoded as fast as the client reads it.
const MaxBuffered = 32<<10 - prefix

// An Encoder is a response that writes its own wire format. A handler may return or send one in
// place of a proto.Message.
type Encoder interface {
	// Size returns exactly how many bytes Encode writes.
	Size() int
	Encode(*bufio.Writer) error
}

// reply queues a proto.Message, an Encoder, or a mem.BufferSlice that holds an encoded message.
func (c *call) reply(message any) error {
	switch m := message.(type) {
	case mem.BufferSlice: // without allocating: there may be thousands of watchers
		defer m.Free()
		var head [prefix]byte
		binary.BigEndian.PutUint32(head[1:], uint32(m.Len()))
		var few [4][]byte
		parts := append(few[:0], head[:])
		for _, part := range m {
			parts = append(parts, part.ReadOnlyData())
		}
		return c.send(parts...)
	case Encoder:
		return c.sendLarge(m.Size(), m.Encode)
	case proto.Message:
		size := proto.Size(m)
		if size > MaxBuffered {
			return c.sendLarge(size, func(w *bufio.Writer) error { return encodeFields(w, m.ProtoReflect()) })
		}
		buffer := mem.DefaultBufferPool().Get(prefix + size)
		defer mem.DefaultBufferPool().Put(buffer)
		data, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(appendPrefix((*buffer)[:0], size), m)
		if err != nil {
			return marshalError(err)
		}
		return c.send(data)
	}
	return status.Errorf(codes.Internal, "grpc: error while marshaling: %T is not a message", message)
}

func marshalError(err error) error {
	return status.Errorf(codes.Internal, "grpc: error while marshaling: %v", err)
}

func appendPrefix(b []byte, size int) []byte {
	return binary.BigEndian.AppendUint32(append(b, 0), uint32(size))
}

func (c *call) sendLarge(size int, encode func(*bufio.Writer) error) error {
	if size > math.MaxInt32 {
		return status.Errorf(codes.ResourceExhausted, "grpc: trying to send message larger than max (%d vs. %d)", size, math.MaxInt32)
	}
	w := bufio.NewWriterSize(dataWriter{c}, maxFrame)
	if _, err := w.Write(appendPrefix(w.AvailableBuffer(), size)); err != nil {
		return err
	}
	if err := encode(w); err != nil {
		return err
	}
	return w.Flush()
}

// A dataWriter turns bytes into the DATA frames of a call.
type dataWriter struct{ call *call }

func (w dataWriter) Write(p []byte) (int, error) {
	if err := w.call.send(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// encodeFields writes the nested messages and byte fields of m one by one, and then the rest.
func encodeFields(w *bufio.Writer, m protoreflect.Message) error {
	rest := m.New()
	rest.SetUnknown(m.GetUnknown())
	for field, value := range m.Range {
		switch kind := field.Kind(); {
		case field.IsMap() || kind != protoreflect.MessageKind && kind != protoreflect.BytesKind:
			rest.Set(field, value)
		case field.IsList():
			for i := range value.List().Len() {
				if err := encodeField(w, field, value.List().Get(i)); err != nil {
					return err
				}
			}
		default:
			if err := encodeField(w, field, value); err != nil {
				return err
			}
		}
	}
	return encodeWhole(w, rest)
}

func encodeField(w *bufio.Writer, field protoreflect.FieldDescriptor, value protoreflect.Value) error {
	begin := func(size int) error {
		tag := protowire.AppendTag(w.AvailableBuffer(), field.Number(), protowire.BytesType)
		_, err := w.Write(protowire.AppendVarint(tag, uint64(size)))
		return err
	}
	if field.Kind() == protoreflect.BytesKind {
		if err := begin(len(value.Bytes())); err != nil {
			return err
		}
		_, err := w.Write(value.Bytes())
		return err
	}
	size := proto.Size(value.Message().Interface())
	if err := begin(size); err != nil {
		return err
	}
	if size > maxFrame {
		return encodeFields(w, value.Message())
	}
	return encodeWhole(w, value.Message())
}

func encodeWhole(w *bufio.Writer, m protoreflect.Message) error {
	data, err := proto.MarshalOptions{}.MarshalAppend(w.AvailableBuffer(), m.Interface())
	if err != nil {
		return marshalError(err)
	}
	_, err = w.Write(data)
	return err
}
