//go:build !client

package helpercall

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func runLoader(ctx context.Context, request project.LoadRequest, spool *os.File, log io.Writer) (project.Loaded, error) {
	input, _ := json.Marshal(request) // no field can fail
	cmd := helper(ctx, log, "load")
	if request.Checkout.IsOnReplica() {
		cmd.Env = registryEnvironment()
	}
	// The helper exits when this pipe ends, which the kernel sees to however this process dies.
	lifeline, held, err := os.Pipe()
	if err != nil {
		return project.Loaded{}, fmt.Errorf("cannot run Compose: %w", err)
	}
	defer func() { _, _ = lifeline.Close(), held.Close() }()
	cmd.Stdin, cmd.ExtraFiles = bytes.NewReader(input), []*os.File{spool, lifeline}
	var loaded project.Loaded
	err = call(cmd, &loaded)
	return loaded, err
}
