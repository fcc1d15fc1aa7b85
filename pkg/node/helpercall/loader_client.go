//go:build client

package helpercall

import (
	"context"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/model/project"
)

var runLoader func(ctx context.Context, request project.LoadRequest, spool *os.File, log io.Writer) (project.Loaded, error)

// SetLoader must come before Load. The client runs Compose in its own process, because Windows
// cannot pass the spool to another.
func SetLoader(load func(ctx context.Context, request project.LoadRequest, spool *os.File, log io.Writer) (project.Loaded, error)) {
	runLoader = load
}
