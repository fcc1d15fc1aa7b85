//go:build client

package project

import (
	"context"
	"io"
	"os"
)

var runLoader func(ctx context.Context, request LoadRequest, spool *os.File, log io.Writer) (Loaded, error)

// SetLoader must come before Load. The client runs Compose in its own process, because Windows
// cannot pass the spool to another.
func SetLoader(load func(ctx context.Context, request LoadRequest, spool *os.File, log io.Writer) (Loaded, error)) {
	runLoader = load
}
