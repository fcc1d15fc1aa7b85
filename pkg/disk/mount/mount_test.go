package mount

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestParseOptions(t *testing.T) {
	for text, want := range map[string]Options{
		"":                    {},
		"defaults":            {},
		"ro,nosuid,noexec":    {Flags: unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NOEXEC},
		"ro,rw":               {},
		"user,exec":           {Flags: unix.MS_NOSUID | unix.MS_NODEV},
		"noatime,relatime":    {Flags: unix.MS_RELATIME},
		"size=10%,mode=0755":  {Data: "size=10%,mode=0755"},
		"rbind,rprivate":      {Flags: unix.MS_BIND | unix.MS_REC, Propagation: []uintptr{unix.MS_PRIVATE | unix.MS_REC}},
		`a="1,2",ro`:          {Data: "a=1,2", Flags: unix.MS_RDONLY},
		"nofail,x-a.b=c,loop": {Local: map[string]string{"nofail": "", "x-a.b": "c", "loop": ""}},
		"remount,ro,barrier":  {Flags: unix.MS_REMOUNT | unix.MS_RDONLY, Data: "barrier"},
		"ro=recursive":        {Data: "ro=recursive"},
	} {
		if want.Local == nil {
			want.Local = map[string]string{}
		}
		if got := ParseOptions(text); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("ParseOptions(%s) = %+v, want %+v", text, got, want)
		}
	}
}

func TestParseTable(t *testing.T) {
	got := ParseTable("# comment\n\nLABEL=x /with\\040blank/ ext4 ro 0 1\ntmpfs /tmp\nalone\n/dev/a\\ / auto\n")
	want := []Entry{{"LABEL=x", "/with blank", "ext4", "ro"}, {"tmpfs", "/tmp", "", ""}, {`/dev/a\`, "/", "auto", ""}}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("LABEL=x /with\\040blank/ ext4 ro,a=\"b,c\" 0 1\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, e := range ParseTable(text) {
			ParseOptions(e.Options)
		}
	})
}

func TestResolve(t *testing.T) {
	for _, source := range []string{"/dev/vda", "tmpfs", "a=b", "server:/path"} {
		if got, err := Resolve(source); err != nil || got != source {
			t.Errorf("Resolve(%s) = %s, %v", source, got, err)
		}
	}
	if _, err := Resolve("LABEL=no such label"); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "LABEL=no such label") {
		t.Errorf("a label that nothing has: %v", err)
	}
}

func TestTypeOf(t *testing.T) {
	image := make([]byte, 8192)
	copy(image[4096:], "hsqs")
	image[4096+28] = 4
	path := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(path, image, 0o644); err != nil {
		t.Fatal(err)
	}
	if kind, err := TypeOf(path, ParseOptions("offset=4K")); err != nil || kind != "squashfs" {
		t.Errorf("at the offset: %s, %v", kind, err)
	}
	if kind, err := TypeOf(path, Options{}); err == nil {
		t.Errorf("at the start: %s", kind)
	}
	if _, err := TypeOf(path, ParseOptions("offset=far")); err == nil {
		t.Error("an offset that is no number has no error")
	}
}
