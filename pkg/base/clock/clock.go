// Package clock has the pause of the cluster's loops, which a context cuts short.
package clock

import (
	"context"
	"time"
)

// Sleep returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
