package boxd

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestLinkDataRoot(t *testing.T) {
	for before, linked := range map[string]bool{
		":": true, "mkdir docker": true, "ln -s boxd docker": true, "ln -s gone docker": true, "mkdir old; touch old/box.db; ln -s old docker": true,
		"mkdir -p docker/volumes": false, "mkdir other; ln -s other docker": false, "touch docker": false,
	} {
		dir := t.TempDir()
		prepare := exec.Command("/bin/sh", "-ec", "PATH=/usr/bin:/bin; mkdir boxd; "+before)
		prepare.Dir = dir
		if out, err := prepare.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", before, err, out)
		}
		link, root := filepath.Join(dir, "docker"), filepath.Join(dir, "boxd")
		if err := linkDataRoot(link, root); (err == nil) != linked || sameFile(link, root) != linked {
			t.Errorf("after %q: %v", before, err)
		}
	}
}
