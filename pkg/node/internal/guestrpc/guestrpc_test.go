package guestrpc

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

type hypervisor struct {
	io.Reader
	bytes.Buffer
}

func (h *hypervisor) Read(p []byte) (int, error) { return h.Reader.Read(p) }

const (
	kindField = "\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00"
	payload   = "\x00\x00\x00\x02\x00\x00\x00\x02\x00\x00\x00"
)

func TestGet(t *testing.T) {
	for _, c := range []struct{ response, value, problem string }{
		{"\x00\x00\x00\x20" + kindField + payload + "\x041 hi", "hi", ""},
		{"\x00\x00\x00\x20" + payload + "\x041 hi" + kindField, "hi", ""},
		{"\x00\x00\x00\x1c" + payload + "\x100 No value found", "", ""},
		{"\x00\x00\x00\x14" + payload + "\x080 Denied", "", "Denied"},
		{"\x00\x00\x00\x20" + kindField + payload + "\x041 h", "", "malformed"},
		{"\x7f\x00\x00\x00", "", "exceeds"},
		{"", "", "EOF"},
	} {
		h := &hypervisor{Reader: strings.NewReader(c.response)}
		value, err := Get(h, "guestinfo.a")
		if value != c.value || (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%q: %q, %v", c.response, value, err)
		}
		if want := "\x00\x00\x00\x30" + kindField + payload + "\x14info-get guestinfo.a"; h.String() != want {
			t.Errorf("the request is %q, want %q", h.String(), want)
		}
	}
}

func FuzzReceive(f *testing.F) {
	f.Add(encode("1 value"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if got, err := receive(bytes.NewReader(packet)); err == nil && !bytes.Contains(packet, got) {
			t.Errorf("%q is not in the packet", got)
		}
	})
}
