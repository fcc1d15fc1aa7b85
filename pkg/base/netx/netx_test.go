package netx

import (
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

func TestAttrs(t *testing.T) {
	inner := nl.NewRtAttr(7, nl.Uint32Attr(70000))
	outer := nl.NewRtAttr(5|unix.NLA_F_NESTED, inner.Serialize())
	data := append(nl.NewRtAttr(1, nl.ZeroTerminated("eth0")).Serialize(), outer.Serialize()...)
	data = append(data, nl.NewRtAttr(2, []byte{192, 0, 2, 1}).Serialize()...)

	attrs, err := ParseAttrs(data)
	if err != nil {
		t.Fatal(err)
	}
	if name := attrs.Text(1); name != "eth0" {
		t.Errorf("text is %q", name)
	}
	if addr := attrs.Addr(2).String(); addr != "192.0.2.1" {
		t.Errorf("address is %s", addr)
	}
	if n := attrs.Nested(5).Uint(7); n != 70000 {
		t.Errorf("nested number is %d", n)
	}
	if attrs.Has(9) || attrs.Text(9) != "" || attrs.Uint(9) != 0 || attrs.Addr(9).IsValid() || attrs.Nested(9).Has(1) {
		t.Error("an absent attribute is there")
	}
	if _, err := ParseAttrs(data[:len(data)-3]); err == nil {
		t.Error("no error for an attribute that is cut short")
	}
}

func TestNames(t *testing.T) {
	for text, want := range map[string]int{"main": 254, "100": 100, "0x10": 16} {
		if n, err := Tables().Number(text); n != want || err != nil {
			t.Errorf("table %s is %d, %v", text, n, err)
		}
	}
	if _, err := Tables().Number("nowhere"); err == nil {
		t.Error("no error for an unknown name")
	}
	if Tables().Of(255) != "local" || Tables().Of(77) != "77" {
		t.Error("numbers lose their names")
	}
}

func TestNamespacePath(t *testing.T) {
	for _, name := range []string{"", ".", "..", "../blue", "a/b"} {
		if err := AddNamespace(name); err == nil {
			t.Errorf("a namespace called %q was made", name)
		}
	}
}
