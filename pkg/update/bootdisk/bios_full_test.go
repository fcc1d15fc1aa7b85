//go:build full

package bootdisk_test

import (
	"testing"
)

func TestDegradedPowerAtAnyWriteWithBIOS(t *testing.T) {
	if states := replay(newBIOSNode(t, newReleases(t), "1"), life, quick()); states < 300 {
		t.Errorf("only %d states were checked", states)
	}
}
