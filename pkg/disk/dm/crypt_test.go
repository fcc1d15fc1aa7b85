package dm

import "testing"

func TestCryptTable(t *testing.T) {
	c := Crypt{Device: "/dev/vdb", Offset: 16 << 20, Cipher: "aes-xts-plain64", Key: []byte{0, 0xab}, IVOffset: 7}
	const plain = "aes-xts-plain64 00ab 7 /dev/vdb 32768"
	if got := c.table(); got != plain {
		t.Errorf("got %q", got)
	}
	c.Options = []string{"allow_discards", "sector_size:4096"}
	if got := c.table(); got != plain+" 2 allow_discards sector_size:4096" {
		t.Errorf("got %q", got)
	}
}
