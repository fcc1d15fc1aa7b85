package bootdisk

import (
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/internal/disk/sealed/handover"
)

// CheckOpensState refuses a version that would leave this node without its STATE, because that is encrypted.
func CheckOpensState(version string) error { return checkOpensState(version, isEncrypted("")) }

func isEncrypted(root string) bool {
	_, err := os.Lstat(root + handover.PartitionLink)
	return err == nil
}

func checkOpensState(version string, encrypted bool) error {
	if encrypted && esp.CompareVersions(version, "0.3") < 0 {
		return fmt.Errorf("this node's STATE is encrypted, and %s cannot unlock it: that takes 0.3.0 or later", version)
	}
	return nil
}
