package applets

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestExampleConfigs(t *testing.T) {
	files, err := filepath.Glob("../docs/examples/*.*") // the signer, which is no config, has no extension
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, file := range files {
		if output, err := exec.Command("nodectl", "config", "check", "--strict", file).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, output)
		}
	}
}
