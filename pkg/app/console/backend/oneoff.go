// Package backend is how noded has the helper process serve the sessions of run and cp. Both sides import it.
package backend

import (
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// OneOffVerb is the helper's verb for CreateOneOff.
const OneOffVerb = "one-off"

// A OneOff is a container of `nodectl run`.
type OneOff struct {
	Group, Service string
	Name           string // of the container
	console.Request
}

// CreateOneOff leaves the container to be attached and started. The engine removes it when it exits.
func CreateOneOff(ctx context.Context, root string, o OneOff, log io.Writer) error {
	return helpercall.Ask(ctx, root, OneOffVerb, o, log)
}
