package filemode

import (
	_ "embed"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

//go:embed testdata/gnu
var gnu string

func TestApply(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(gnu), "\n")[1:]
	for _, line := range lines {
		var kind, text string
		var before, want uint32
		if _, err := fmt.Sscanf(line, "%s %s %o %o", &kind, &text, &before, &want); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		change, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		mode := before | syscall.S_IFREG
		if kind == "d" {
			mode = before | syscall.S_IFDIR
		}
		if got := change.Apply(mode, 0o027); got != want {
			t.Errorf("%s: got %o", line, got)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{"", "888", "u", "u+q", "z+x", "u+x,", "+-", "++7", "77777", "u+gr", "rwx"} {
		if change, err := Parse(text); err == nil && text != "+-" {
			t.Errorf("Parse(%q) = %v", text, change)
		}
	}
}

func TestString(t *testing.T) {
	for mode, want := range map[uint32]string{
		syscall.S_IFDIR | 0o755:   "drwxr-xr-x",
		syscall.S_IFREG | 0o4755:  "-rwsr-xr-x",
		syscall.S_IFREG | 0o7000:  "---S--S--T",
		syscall.S_IFDIR | 0o1777:  "drwxrwxrwt",
		syscall.S_IFLNK | 0o777:   "lrwxrwxrwx",
		syscall.S_IFCHR | 0o620:   "crw--w----",
		syscall.S_IFBLK | 0o2770:  "brwxrws---",
		syscall.S_IFIFO | 0o600:   "prw-------",
		syscall.S_IFSOCK | 0o0700: "srwx------",
	} {
		if got := String(mode); got != want {
			t.Errorf("String(%o) = %s, want %s", mode, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"755", "u+rwx,go-w", "g=u", "=+-", "a=rX"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		change, err := Parse(text)
		if err != nil {
			return
		}
		if mode := change.Apply(syscall.S_IFDIR|0o755, 0o022); mode > Permissions {
			t.Errorf("%q makes the mode %o", text, mode)
		}
	})
}
