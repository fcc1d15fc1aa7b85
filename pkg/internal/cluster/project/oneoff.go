package project

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/corebox-os/corebox/pkg/internal/cluster/console"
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
	text, _ := json.Marshal(o) // no field can fail
	cmd := helper(ctx, log, OneOffVerb)
	cmd.Env, cmd.Stdin = nodeEnvironment(root), bytes.NewReader(text)
	var v Verdict
	if err := call(cmd, &v); err != nil {
		return err
	}
	if v.Problem != "" {
		return errors.New(v.Problem)
	}
	return nil
}
