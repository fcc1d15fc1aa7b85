package kargs

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/boot"
)

const (
	hash  = "roothash=0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	image = "console=tty0 console=ttyS0,115200 quiet slab_nomerge vsyscall=none"
)

func TestApply(t *testing.T) {
	for _, test := range []struct{ add, remove, want string }{
		{"", "", image},
		{"nosmt quiet", "", "console=tty0 console=ttyS0,115200 slab_nomerge vsyscall=none nosmt quiet"},
		{"", "quiet slab-nomerge vsyscall=emulate absent", "console=tty0 console=ttyS0,115200 vsyscall=none"},
		{"", "console vsyscall", "quiet slab_nomerge"},
		{"", "console=ttyS0,115200n8", "console=tty0 quiet slab_nomerge vsyscall=none"},
		{"console=ttyS1,57600", "", "console=tty0 quiet slab_nomerge vsyscall=none console=ttyS1,57600"},
		{"console=tty0", "", "console=ttyS0,115200 quiet slab_nomerge vsyscall=none console=tty0"},
	} {
		e := Edit{Add: strings.Fields(test.add), Remove: strings.Fields(test.remove)}
		if got := e.Apply(image); got != test.want {
			t.Errorf("%v: got %s", e, got)
		}
	}
}

func TestRefusedArguments(t *testing.T) {
	for _, argument := range []string{
		"", "=x", "a b", "a\tb", "a\nb", "a\u00a0b", `"roothash"=0`, `a='b'`, `a\b`, "--", hash, "roothash", "root=/dev/sda",
		"corebox.dev", "corebox.dev=1", "corebox.rescue", "corebox.esp=0", "init=/bin/sh", "rdinit=/x", "initrd=/x", "noinitrd",
		"panic=0", "panic=00", "panic=0x0", "panic", "panic=4294967296",
	} {
		if CheckAdd(argument) == nil || CheckRemove(argument) == nil {
			t.Errorf("%q is accepted", argument)
		}
	}
	if CheckAdd("panic=30") != nil || CheckRemove("panic=10") == nil {
		t.Error("panic= must be changeable, but not removable")
	}
	if (Edit{Add: slices.Repeat([]string{"nosmt"}, 200)}).Check() == nil {
		t.Error("an edit of 1200 bytes is accepted")
	}
}

func TestLoad(t *testing.T) {
	root := fstest.MapFS{}
	if e, err := Load(root); err != nil || !e.Empty() {
		t.Errorf("without files: %v, %v", e, err)
	}
	put := func(name, text string) { root[Dir[1:]+"/"+name] = &fstest.MapFile{Data: []byte(text)} }
	put("50-config.json", `{"add":["a","b","a"],"remove":["quiet"]}`)
	put("60-group-web.json", `{"add":["c","b"]}`)
	put("README", "text")
	if e, err := Load(root); err != nil || e.String() != "with a b a c, without quiet" {
		t.Errorf("got %v, %v", e, err)
	}
	for _, text := range []string{`{"add":["corebox.dev"]}`, `{"ad":[]}`, `{}{}`, ``} {
		put("70.json", text)
		if _, err := Load(root); err == nil || !strings.Contains(err.Error(), "70.json") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// No accepted edit changes what init takes from the command line.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"add":["a=b"],"remove":["quiet"]}`))
	f.Add([]byte(`{"add":["a corebox.dev"],"remove":["roothash"]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		e, err := Decode(text)
		if err != nil {
			return
		}
		want, _ := boot.ParseOptions(hash)
		if got, err := boot.ParseOptions(e.Apply(hash + " " + image)); err != nil || got != want {
			t.Errorf("%v gives %+v, %v", e, got, err)
		}
	})
}

func TestSerialConsolesOfARM64(t *testing.T) {
	for added, want := range map[string]string{
		"console=ttyAMA1": "console=ttyAMA1",
		"console=ttyS0":   "console=ttyAMA0,115200 console=ttyS0",
	} {
		if got := (Edit{Add: []string{added}}).Apply("console=ttyAMA0,115200"); got != want {
			t.Errorf("with %s: got %q, want %q", added, got, want)
		}
	}
}
