package kmod

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	for _, test := range []struct {
		pattern, name string
		want          bool
	}{
		{"ext4", "ext4", true}, {"ext4", "ext", false}, {"ext", "ext4", false},
		{"pci:v*d00001000sv*", "pci:v00001AF4d00001000sv1", true},
		{"pci:v*d00001000sv*", "pci:v00001AF4d00001001sv1", false},
		{"*a*b", "xaxaxb", true}, {"*a*b", "xbxa", false}, {"*", "", true}, {"a**", "a", true},
		{"of:N*T*Cx,y/z", "of:NfooT(null)Cx,y/z", true},
		{"cpu:type:x86,*:feature:*,008[0-3]*", "cpu:type:x86,ven0:feature:,0081,", true},
		{"[!a-c]?", "dx", true}, {"[!a-c]?", "bx", false}, {"[a", "[a", true},
	} {
		if Match(test.pattern, test.name) != test.want {
			t.Errorf("Match(%s, %s) is not %t", test.pattern, test.name, test.want)
		}
	}
}

func FuzzMatch(f *testing.F) {
	f.Add("a*[b-c]?", "axxb.")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if Match(pattern, name) && !Match("*"+pattern, "x"+name) {
			t.Errorf("%q matches %q, but not with one letter more before it", pattern, name)
		}
	})
}

func write(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestPlan(t *testing.T) {
	kernel := write(t, map[string]string{
		"modules.dep":             "fs/ext4.ko.xz: fs/jbd2.ko.xz lib/crc16.ko.xz\nfs/jbd2.ko.xz:\nlib/crc16.ko.xz:\ncrypto/crc32c.ko:\nnet/veth.ko:\nbad.ko: gone.ko\n",
		"modules.alias":           "# comment\nalias fs-ext4 ext4\nalias fs-ext? ext4\nalias crypto-crc32c crc32c\nalias rtnl-link-veth veth\n",
		"modules.softdep":         "softdep ext4 pre: crypto-crc32c crypto-none\nsoftdep ext4 pre: veth\n",
		"modules.builtin":         "drivers/tty/serial/8250/8250.ko\n",
		"modules.builtin.modinfo": "8250.alias=platform:serial8250\x008250.license=GPL\x00",
	})
	etc := write(t, map[string]string{
		"b.conf":     "alias eth veth\noptions ext4 x=1\nblacklist veth\n",
		"ignored.md": "blacklist ext4\n",
		"a.conf":     "options ext4 \\\n  first\n",
	})
	usr := write(t, map[string]string{"a.conf": "options ext4 hidden\n", "c.conf": "install crc16 true\n"})
	config, err := ReadConfig([]string{etc, filepath.Join(etc, "nosuch"), usr}, "quiet jbd2.debug=2 modprobe.blacklist=ext4,x ext4.last root=a.b")
	if err != nil {
		t.Fatal(err)
	}
	modules, err := Open(kernel, config)
	if err != nil {
		t.Fatal(err)
	}
	ext4 := "install true  | insmod fs/jbd2.ko.xz debug=2 | insmod crypto/crc32c.ko  | insmod fs/ext4.ko.xz first x=1 last"
	for _, test := range []struct {
		name   string
		choice Choice
		want   string
	}{
		{"ext4", Choice{}, ext4},
		{"ext4", Choice{Blacklist: true}, ""},
		{"fs-ext4", Choice{}, ""},
		{"veth", Choice{}, "insmod net/veth.ko "},
		{"eth", Choice{}, ""},
		{"crc16", Choice{IgnoreInstall: true}, "insmod lib/crc16.ko.xz "},
		{"8250", Choice{}, "builtin 8250"},
		{"platform:serial8250", Choice{}, "builtin 8250"},
	} {
		steps, err := modules.Plan(test.name, test.choice)
		var got []string
		for _, s := range steps {
			got = append(got, strings.ReplaceAll(s.String(), kernel+"/", ""))
		}
		if err != nil || strings.Join(got, " | ") != test.want {
			t.Errorf("Plan(%s, %+v) = %q, %v; want %q", test.name, test.choice, got, err, test.want)
		}
	}
	for _, name := range []string{"nosuch", "", "bad"} {
		if steps, err := modules.Plan(name, Choice{}); !errors.Is(err, ErrNotFound) {
			t.Errorf("Plan(%q) = %v, %v", name, steps, err)
		}
	}
	loaded := ParseLoaded("ext4 1101824 1 - Live 0x0\njbd2 196608 1 ext4, Live 0x0\ncrc16 12288 0 - Live 0x0\n")
	if got := fmt.Sprint(modules.Unused("ext4", loaded), loaded[1]); got != "[crc16] {jbd2 196608 1 [ext4]}" {
		t.Errorf("unused and loaded: %s", got)
	}
}

func TestOpenNothing(t *testing.T) {
	if _, err := Open(t.TempDir(), Config{}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a folder without modules.dep: %v", err)
	}
}
