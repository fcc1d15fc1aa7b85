package live

import (
	"bytes"
	"net/url"
	"os"
	"path/filepath"
	"strings"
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

func TestFollowAgreesWithNetURL(t *testing.T) {
	from := URL{Host: "a", Port: 81, Path: "/b/c/d?q=/x"}
	base, _ := url.Parse(from.String())
	for _, location := range strings.Fields(`g ./g g/ /g //g/ //g:82/h?i ?y g?y #s g#s . .. ../g ../../../g /./g g/../h g.. /g//h
		HTTP://g/h http://g/h/../i?j=../k /g?next=http://h/ g/h:i`) {
		want, err := base.Parse(location)
		if err != nil {
			t.Fatal(err)
		}
		want.Fragment = ""
		if got, err := from.Follow(location); err != nil || got.String() != want.String() {
			t.Errorf("%s: got %s (%v), want %s", location, got, err, want)
		}
	}
	if got, err := from.Follow("//g?y"); err != nil || got.String() != "http://g/?y" {
		t.Errorf("without a path: got %s, %v", got, err)
	}
	for _, location := range []string{"https://g/", "ftp:g", "//", "//u@g/", "//[::1]/", "g h", "g?h i"} {
		if got, err := from.Follow(location); err == nil {
			t.Errorf("%s leads to %s", location, got)
		}
	}
}

func TestIgnored(t *testing.T) {
	for line, want := range map[string][]string{
		"quiet ip=dhcp rd.neednet=1 skip=1 ignition.config.url=http://h/ corebox.install=auto -- ip=off": nil,
		"ip=192.0.2.9::192.0.2.1:24::eth0:none nameserver=secret ip=off":                                 {"ignores ip, nameserver on the kernel command line: it downloads with DHCP"},
		"coreos.inst.install_dev=/dev/sda coreos.inst.insecure vlan=a:b":                                 {"ignores vlan on", "corebox.install=RULE"},
		"coreos.live.rootfs_url=http://h/secret":                                                         {"corebox.live=URL"},
	} {
		got := Ignored(strings.Fields(line))
		if len(got) != len(want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
			continue
		}
		for i, warning := range got {
			if !strings.Contains(warning, want[i]) || strings.Contains(warning, "secret") {
				t.Errorf("%s: got %q, want %q and no value", line, warning, want[i])
			}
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
