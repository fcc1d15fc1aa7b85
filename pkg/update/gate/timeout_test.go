package gate

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/health"
)

func TestASlowCheckIsATimeout(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	check := health.Check{Commands: []string{"sleep 600"}}
	require.ErrorIs(t, rejection(check, *run(ctx, check)), context.DeadlineExceeded)
}
