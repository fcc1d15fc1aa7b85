package idle

import (
	"os"
	"regexp"
	"strconv"
	"testing"
)

// mapped returns how many KiB of files this process has in memory.
func mapped(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`RssFile:\s*(\d+)`).FindSubmatch(status)[1]))
	return kib
}

func TestUnmapProgram(t *testing.T) {
	before := mapped(t)
	if err := UnmapProgram(); err != nil {
		t.Fatal(err)
	}
	if after := mapped(t); after >= before {
		t.Errorf("%d KiB of files were mapped before, and %d after", before, after)
	}
}
