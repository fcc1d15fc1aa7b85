package root

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

func writeList(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "list")
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestListsByArchitecture(t *testing.T) {
	name := writeList(t, "\ufeffboth\r\n\tzone/[A-Z]\n\t[ab]\n\tx [x86-64] # why\n\ta\t[aarch64]\r\ngrub [x86-64]\n\tboot.img\n\nlast\n\tfile")
	for a, want := range map[arch.Arch]string{
		arch.AMD64: "[{both [zone/[A-Z] [ab] x]} {grub [boot.img]} {last [file]}]",
		arch.ARM64: "[{both [zone/[A-Z] [ab] a]} {last [file]}]",
	} {
		sections, err := ReadListFor(name, a)
		if got := fmt.Sprint(sections); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", a, got, err, want)
		}
	}
	lines, err := ReadLines(writeList(t, "early a [x86-64]\r  b\nearly c [arm64]\n"), arch.ARM64)
	if got := strings.Join(lines, ","); got != "b,early c" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUnknownArchitectureIsRefused(t *testing.T) {
	for _, line := range []string{"kvm [arm]", "kvm []"} {
		_, err := ReadLines(writeList(t, line), arch.AMD64)
		if err == nil || !strings.Contains(err.Error(), "unknown architecture") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
