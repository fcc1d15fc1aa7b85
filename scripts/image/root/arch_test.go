package root

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

func TestListsAreReadForOneArchitecture(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"list": "a [x86-64]\nb [arm64]\n", "modules.dep": "kernel/a.ko:\nkernel/b.ko:\n", "modules.builtin": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sections, err := ReadListFor(filepath.Join(dir, "list"), arch.AMD64)
	if err != nil || len(sections) != 1 || sections[0].Name != "a" {
		t.Errorf("the sections are %v: %v", sections, err)
	}
	modules, err := ChooseModulesFor(filepath.Join(dir, "list"), dir, arch.AMD64)
	if err != nil || !slices.Equal(modules.All, []string{"kernel/a.ko"}) {
		t.Errorf("the modules are %v: %v", modules, err)
	}
}
