package scrub

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDevice(t *testing.T) {
	path := filepath.Join(t.TempDir(), "device")
	if err := os.WriteFile(path, make([]byte, 2*chunk+4096), 0o600); err != nil {
		t.Fatal(err)
	}
	if n, err := Device(path); n != 2*chunk+4096 || err != nil {
		t.Errorf("read %d bytes, %v", n, err)
	}
	if _, err := Device(path + ".missing"); err == nil {
		t.Error("a missing device was read")
	}
}
