package gateway

import (
	"bufio"
	"encoding/base64"
	"io"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxWhole is the largest message, in bytes on the wire, whose JSON is built in one piece.
const maxWhole = 32 << 10

// writeJSON writes what encode would return, between two strings, without holding all of it.
func writeJSON(w io.Writer, before string, message proto.Message, after string) error {
	out := &jsonWriter{w: bufio.NewWriter(w)}
	out.text(before)
	out.message(message.ProtoReflect())
	out.text(after)
	if out.err != nil {
		return out.err
	}
	return out.w.Flush()
}

// A jsonWriter stops at its first error.
type jsonWriter struct {
	w   *bufio.Writer
	err error
}

func (j *jsonWriter) text(s string) {
	if j.err == nil {
		_, j.err = j.w.WriteString(s)
	}
}

// fields writes the fields of m in one piece, without the braces.
func (j *jsonWriter) fields(m protoreflect.Message) {
	if j.err != nil {
		return
	}
	var data []byte
	if data, j.err = encode(m.Interface()); j.err == nil {
		_, j.err = j.w.Write(data[1 : len(data)-1])
	}
}

func (j *jsonWriter) message(m protoreflect.Message) {
	j.text("{")
	defer j.text("}")
	if proto.Size(m.Interface()) <= maxWhole {
		j.fields(m)
		return
	}
	separator, fields := "", m.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); m.Has(field) {
			j.text(separator)
			j.field(m, field)
			separator = ","
		}
	}
}

func (j *jsonWriter) field(m protoreflect.Message, field protoreflect.FieldDescriptor) {
	value := m.Get(field)
	if kind := field.Kind(); field.IsMap() || kind != protoreflect.MessageKind && kind != protoreflect.BytesKind {
		only := m.New()
		only.Set(field, value)
		j.fields(only)
		return
	}
	j.text(`"` + field.TextName() + `":`)
	if !field.IsList() {
		j.value(field, value)
		return
	}
	separator := "["
	for i := 0; j.err == nil && i < value.List().Len(); i++ {
		j.text(separator)
		j.value(field, value.List().Get(i))
		separator = ","
	}
	j.text("]")
}

func (j *jsonWriter) value(field protoreflect.FieldDescriptor, value protoreflect.Value) {
	if field.Kind() == protoreflect.MessageKind {
		j.message(value.Message())
		return
	}
	if j.text(`"`); j.err != nil {
		return
	}
	encoder := base64.NewEncoder(base64.StdEncoding, j.w)
	if _, j.err = encoder.Write(value.Bytes()); j.err == nil {
		j.err = encoder.Close()
	}
	j.text(`"`)
}
