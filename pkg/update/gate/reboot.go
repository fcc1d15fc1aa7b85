package gate

import (
	"context"
	"errors"
)

// Compare judges a node that has rebooted into the same version, by a Baseline that Capture has returned before that reboot.
// It looks once, and fails while the gate of an update would wait. Units that start after that gate count too.
func (n Node) Compare(ctx context.Context, b Baseline) error {
	b.revealScripts()
	if v := n.compare(ctx, expectation{Baseline: b}, true); !v.passed() {
		return errors.New(v.Reason)
	}
	return nil
}
