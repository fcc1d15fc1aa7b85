//go:build full || node

package same

import (
	"strconv"
	"strings"
	"testing"
)

// TestShimMemory looks at the memory that the shim of an idle container has for itself.
func TestShimMemory(t *testing.T) {
	s := startBoxd(t, "shim", boxAsDocker(t))
	out, err := s.output("(" + busybox + `) >/dev/null; id=$(docker run -d busybox sleep 1000)
		awk '/^RssAnon/ { print $2 }' /proc/$(pgrep -f "^boxshim .*$id")/status`)
	if kib, _ := strconv.Atoi(strings.TrimSpace(string(out))); err != nil || kib == 0 || kib > 6<<10 {
		t.Errorf("the shim has %s KiB, %v; want at most 6 MiB", out, err)
	}
}
