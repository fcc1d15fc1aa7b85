package main

import (
	"fmt"
	"path"

	"golang.org/x/text/language"

	"github.com/corebox-os/corebox/scripts/image/root"
)

// linkLibraries puts two libraries where VS Code's server looks for them on a host without ldconfig.
func linkLibraries(t *root.Tree) error {
	for _, library := range []string{"libc.so.6", "libstdc++.so.6"} {
		found := false
		for _, dir := range []string{"x86_64-linux-gnu", "aarch64-linux-gnu"} {
			if t.Has(path.Join("usr/lib", dir, library)) {
				t.Symlink("usr/lib64/"+library, path.Join("../lib", dir, library))
				found = true
			}
		}
		if !found {
			return fmt.Errorf("the image lacks %s", library)
		}
	}
	return nil
}

// linkLocales makes every UTF-8 locale a name for C.UTF-8. SSH clients send their own, and mosh-server
// refuses to start in one that is missing. For en_US.UTF-8 glibc also tries en.utf8. macOS sends a bare UTF-8.
func linkLocales(t *root.Tree) {
	t.Symlink("usr/lib/locale/UTF-8", "C.utf8")
	for first := 'a'; first <= 'z'; first++ {
		for second := 'a'; second <= 'z'; second++ {
			code := string([]rune{first, second})
			if _, err := language.ParseBase(code); err == nil {
				t.Symlink("usr/lib/locale/"+code+".utf8", "C.utf8")
			}
		}
	}
}
