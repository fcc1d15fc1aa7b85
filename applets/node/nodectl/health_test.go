//go:build !client

package nodectl

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/health"
)

func TestChecksThatNeedRootDoNotPassForOthers(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"any": "true\n", "root": "# advisory\n# needs root\nfalse\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	all, err := health.Load([]string{dir})
	if err != nil {
		t.Fatal(err)
	}
	for uid, want := range map[int][]string{0: nil, 1000: {"root"}} {
		checks, skipped := runnable(all, uid)
		if !slices.Equal(skipped, want) || len(checks)+len(skipped) != len(all) {
			t.Errorf("user %d runs %d checks, and skips %q", uid, len(checks), skipped)
		}
	}
}
