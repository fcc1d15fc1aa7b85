package takeover

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// AwaitHealth waits until a node passes its health checks. It does not wait for the copy to the second disk of
// a mirror, which may take hours, and reports whether that is under way.
func (l Login) AwaitHealth(ctx context.Context, timeout time.Duration) (isCopying bool, err error) {
	copying := regexp.MustCompile(`the mirror of the boot disk is degraded: \S+ is being rebuilt \(\d+%\)$`)
	for deadline := time.Now().Add(timeout); ; {
		output, err := l.AsRoot(ctx, nil, "nodectl", "health", "-o", "json")
		if err == nil {
			return false, nil
		}
		var checks []struct{ Errors []string }
		_ = json.Unmarshal(lastLine(output), &checks) // a node that is restarting prints none
		var failures []string
		for _, check := range checks {
			failures = append(failures, check.Errors...)
		}
		if len(failures) == 1 && copying.MatchString(failures[0]) {
			return true, nil
		}
		if time.Now().After(deadline) {
			return false, fmt.Errorf("%s %w", strings.Join(failures, "; "), err)
		}
		if !clock.Sleep(ctx, 5*time.Second) {
			return false, ctx.Err()
		}
	}
}
