package health

import (
	"context"
	"testing"
	"time"
)

func TestExecuteIsBounded(t *testing.T) {
	if output, err := execute(t.Context(), "head -c 1000000 /dev/zero"); len(output) != maxOutput || err != nil {
		t.Errorf("kept %d bytes, %v", len(output), err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := execute(ctx, "sleep 3600 | cat"); err == nil {
		t.Error("a hanging pipeline succeeded")
	}
}
