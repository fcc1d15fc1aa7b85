//go:build full

package vm_test

import (
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestUpgradeFromRelease boots this version on what 0.1.0 has stored.
func TestUpgradeFromRelease(t *testing.T) {
	t.Parallel()
	l := lab.New(t, "../../..")
	n := l.Start(filepath.Join(l.Command("scripts/released", "disk"), "corebox.raw"))
	bundle := filepath.Join(t.TempDir(), "bundle")
	l.Add("1.0", "", nil)
	l.Release("bundle", "1.0", bundle)
	n.Blessed("0.1.0")
	n.AddData()
	n.Copy(filepath.Join(build, "corebox"), "/var/tmp/corebox")
	n.Copy(bundle, "/var/tmp/bundle")
	n.Copy(l.Root(), "/var/tmp/root.json")
	n.Reboot("cd /var/tmp; ./corebox updatectl apply --root root.json --reboot bundle")
	n.Blessed("1.0")
	n.CheckData()
	n.Await("updatectl history", `1\.0 +completed`)
}
