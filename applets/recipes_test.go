package applets

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/checks"
)

// runRecipe runs a script of testdata/recipes in dir, which also gets the manual's code blocks
// (see checks.WriteBlocks). It has network, mount and PID namespaces of its own.
func runRecipe(t *testing.T, script, dir string) {
	t.Helper()
	need.Root(t)
	t.Parallel()
	docs, err := filepath.Abs("../docs")
	if err != nil {
		t.Fatal(err)
	}
	if err := checks.WriteBlocks(docs, dir); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	// The PID namespace takes the daemons with it, however the script ends.
	cmd := exec.CommandContext(ctx, "/usr/bin/unshare", "--net", "--pid", "--mount-proc", "--kill-child", "/bin/sh", "-euc", readPage(t, "testdata/recipes/"+script))
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, "DOCS=" + docs}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: correct the page, or the heading in applets/testdata/recipes/%s\n%s", err, script, out)
	}
}

func TestKVRecipes(t *testing.T) { runRecipe(t, "kv.sh", t.TempDir()) }

func TestConfigRecipes(t *testing.T) { runRecipe(t, "configs.sh", t.TempDir()) }
