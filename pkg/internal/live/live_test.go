package live

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestManifest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "manifest")
	want := Manifest{Version: "1.2~rc1", RootSize: 4096, UKISize: 7, UKISum: [32]byte{0, 1, 31: 9}}
	for text, valid := range map[string]bool{string(want.Encode()): true, string(want.Encode()[:50]): false, "": false} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadManifest(path)
		if (err == nil) != valid || (got == want) != valid {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
}

func TestParseDirectory(t *testing.T) {
	for text, want := range map[string]string{
		"http://h": "http://h/f", "http://h:80/a": "http://h/a/f", "http://192.0.2.1:8080/a/b/": "http://192.0.2.1:8080/a/b/f",
		"": "", "https://h/": "", "http:///a": "", "http://[::1]/": "", "http://u@h/": "", "http://h:0/": "", "http://h:65536/": "",
		"http://h/?q": "", "http://h/a b": "", "http://h/\r\nX: y": "",
	} {
		u, err := ParseDirectory(text)
		got := u.Resolve("f").String()
		if err != nil {
			got = ""
		}
		if got != want {
			t.Errorf("%q: got %q (%v), want %q", text, got, err, want)
		}
	}
}

// FuzzReadISO puts the input where the directory is.
func FuzzReadISO(f *testing.F) {
	f.Add(append(append([]byte{40}, make([]byte, 31)...), "\x04A.;1"...))
	f.Add(bytes.Repeat([]byte{255}, ISOSector))
	f.Fuzz(func(t *testing.T, directory []byte) {
		image := make([]byte, 18*ISOSector)
		descriptor := image[16*ISOSector:]
		copy(descriptor, "\x01CD001")
		copy(descriptor[40:], Label+"                    ")
		descriptor[156+2], descriptor[156+11] = 17, ISOSector>>8
		copy(image[17*ISOSector:], directory)
		if _, err := ReadISO(bytes.NewReader(image)); err == ErrNotISO {
			t.Fatal("the directory was not reached")
		}
	})
}
