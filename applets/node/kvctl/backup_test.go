package kvctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

func TestEveryIdentityIsRead(t *testing.T) {
	dir := t.TempDir()
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // such keys are in use
	if err != nil {
		t.Fatal(err)
	}
	good, missing := filepath.Join(dir, "good"), filepath.Join(dir, "a,b")
	if err := os.WriteFile(good, []byte(key.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, files := range [][2]string{{good, missing}, {missing, good}} {
		app := ucli.App{Commands: []*ucli.Command{(&tool{Call: &cli.Call{}}).backups()}}
		err := app.Run([]string{"kvctl", "backup", "verify", "--identity", files[0], "--identity", files[1], dir})
		if err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("%q: %v", files, err)
		}
	}
}
