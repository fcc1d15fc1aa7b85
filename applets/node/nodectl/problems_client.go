//go:build client

package nodectl

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
)

// localWarnings finds none on a workstation.
func localWarnings(context.Context) []overview.Problem { return nil }
