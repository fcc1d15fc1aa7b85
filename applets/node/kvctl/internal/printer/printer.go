// Package printer writes what the store answers, in the formats of etcdctl and byte for
// byte as etcdctl does: simple for people, table, and for programs json, fields and
// protobuf. It writes results only; errors are the caller's.
package printer

import (
	"encoding/json"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// A Printer writes to Out in one format.
type Printer struct {
	Out       io.Writer
	ValueOnly bool // simple leaves keys out

	format string
	hex    bool
}

// New returns a printer. hex shows bytes and numbers of members in hexadecimal.
func New(out io.Writer, format string, hex bool) (*Printer, error) {
	switch format {
	case "simple", "json", "fields", "protobuf", "table":
		return &Printer{Out: out, format: format, hex: hex}, nil
	}
	return nil, exitcode.Errorf(exitcode.BadFeature, "unsupported output format")
}

// Simple says whether people read the output.
func (p *Printer) Simple() bool { return p.format == "simple" }

// Fields says whether the format is fields.
func (p *Printer) Fields() bool { return p.format == "fields" }

// Say writes a response that people do not need to see: they get the text.
func (p *Printer) Say(response any, format string, args ...any) error {
	return p.print(response, func() { fmt.Fprintf(p.Out, format, args...) })
}

// print writes a response in any format but table; simple is a function of its own.
func (p *Printer) print(response any, simple func()) error {
	switch p.format {
	case "simple":
		simple()
		return nil
	case "json":
		return p.json(response)
	case "fields":
		return p.fields(response)
	case "protobuf":
		return p.protobuf(response)
	}
	return p.unsupported()
}

func (p *Printer) unsupported() error {
	return exitcode.Errorf(exitcode.BadFeature, "%s not supported as output format", p.format)
}

func (p *Printer) json(value any) error {
	if p.hex {
		value = hexMembers(value)
	}
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("cannot encode the response: %w", err)
	}
	_, err = p.Out.Write(append(text, '\n'))
	return err
}

func (p *Printer) protobuf(value any) error {
	message, ok := value.(proto.Message)
	if !ok {
		return exitcode.Errorf(exitcode.BadFeature, "marshal unsupported for type %T (%v)", value, value)
	}
	data, err := proto.Marshal(message)
	if err != nil {
		return fmt.Errorf("cannot encode the response: %w", err)
	}
	_, err = p.Out.Write(data)
	return err
}
