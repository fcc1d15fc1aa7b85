package dhcp

import (
	"reflect"
	"testing"
	"unsafe"
)

func testExchange() exchange { return exchange{id: 0x01020304, mac: [6]byte{2, 0, 0, 0, 0, 1}} }

func reply(options string) []byte {
	m := testExchange().encode(nil)[:optionsAt]
	m[0] = 2
	copy(m[yourAt:], []byte{192, 0, 2, 9})
	copy(m[fileAt:], "http://h/live.efi")
	return append(m, options...)
}

const anOffer = "\x35\x01\x02\x00\x01\x04\xff\xff\xff\x00\x03\x04\xc0\x00\x02\x01\x06\x04\x01\x01\x01\x01\x06\x05\x02\x02\x02\x02\x03\x36\x04\xc0\x00\x02\x02\xff"

func TestDecode(t *testing.T) {
	want := Lease{
		Address: Address{192, 0, 2, 9}, Mask: Address{255, 255, 255, 0}, Router: Address{192, 0, 2, 1}, DNS: []Address{{1, 1, 1, 1}, {2, 2, 2, 2}},
		BootFile: "http://h/live.efi", kind: offer, server: Address{192, 0, 2, 2},
	}
	if got, ok := testExchange().decode(reply(anOffer)); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got, _ := testExchange().decode(reply("\x43\x02x\x00" + anOffer)); got.BootFile != "x" {
		t.Errorf("option 67 does not take precedence: %q", got.BootFile)
	}
	for name, at := range map[string]int{"kind": 0, "ID": idAt, "MAC": macAt + 5, "cookie": cookieAt, "type": optionsAt} {
		m := reply(anOffer)
		m[at]++
		if _, ok := testExchange().decode(m); ok {
			t.Errorf("took a reply with another %s", name)
		}
	}
}

func TestOverloadedFields(t *testing.T) {
	const kind, router = "\x35\x01\x02", "\x03\x04\xc0\x00\x02\x01"
	for name, c := range map[string]struct {
		options, file, name string
		bootFile            string
		malformed           bool
	}{
		"file":             {options: "\x34\x01\x01" + kind, file: router + "\xff", name: "server"},
		"name":             {options: "\x34\x01\x02" + kind, file: "plain", name: router + "\xff", bootFile: "plain"},
		"both, in order":   {options: "\x43\x01a\x34\x01\x03", file: "\x43\x01b" + router, name: kind + "\x43\x01c", bootFile: "abc"},
		"neither":          {options: kind + router, file: "plain", name: "\x43\x01c", bootFile: "plain"},
		"beyond its field": {options: "\x34\x01\x02" + kind + router, name: "\x43\x3f", malformed: true},
	} {
		m := reply(c.options + "\xff")
		clear(m[nameAt:cookieAt])
		copy(m[fileAt:], c.file)
		copy(m[nameAt:], c.name)
		got, ok := testExchange().decode(m)
		want := Lease{Address: Address{192, 0, 2, 9}, Router: Address{192, 0, 2, 1}, BootFile: c.bootFile, kind: offer}
		if c.malformed {
			want = Lease{}
		}
		if ok == c.malformed || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, ok)
		}
	}
}

func TestRouteIsTheKernels(t *testing.T) {
	var r route
	if unsafe.Sizeof(r) != 120 || unsafe.Offsetof(r.flags) != 56 || unsafe.Offsetof(r.device) != 88 {
		t.Error("route does not have the layout of struct rtentry")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(reply(anOffer))
	f.Add(reply("\x34\x01\x03" + anOffer))
	f.Add(reply("\x35\x01\x05\x06\xff"))
	f.Fuzz(func(t *testing.T, m []byte) {
		if lease, ok := testExchange().decode(m); ok && len(lease.BootFile) > len(m) {
			t.Errorf("%d bytes hold a boot file of %d", len(m), len(lease.BootFile))
		}
	})
}
