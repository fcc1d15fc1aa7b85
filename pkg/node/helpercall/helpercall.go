// Package helpercall starts the helper process, which links Compose, and reads its responses. Daemons and
// commands call it so that they need not initialise Compose themselves. Package project has the requests.
package helpercall

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// HelperArgs are the arguments of box for the process that links Compose. Other commands end
// before Compose's packages are initialised.
func HelperArgs() []string { return []string{"group", "compose"} }

// Load reads a project, pins its images, and builds the images of services that have build. It writes their
// blobs to spool, at the Offsets of their digests, unless they stay on the Builder.
func Load(ctx context.Context, request project.LoadRequest, spool *os.File, log io.Writer) (project.Loaded, error) {
	loaded, err := runLoader(ctx, request, spool, log)
	return loaded, cmp.Or(err, loaded.Err())
}

// Ask sends a request to a verb of the helper, and returns the problem of its verdict as an error.
func Ask(ctx context.Context, root, verb string, request any, log io.Writer) error {
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	cmd := HelperOnNode(ctx, root, log, verb)
	cmd.Stdin = bytes.NewReader(text)
	var v project.Verdict
	if err := call(cmd, &v); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return v.Err()
}

// HelperOnNode returns the command of the helper for the node that has this root directory.
func HelperOnNode(ctx context.Context, root string, log io.Writer, args ...string) *exec.Cmd {
	cmd := helper(ctx, log, args...)
	cmd.Env = nodeEnvironment(root)
	return cmd
}

func nodeEnvironment(root string) []string {
	return []string{"COREBOX_ROOT=" + root, "DOCKER_HOST=unix://" + filepath.Join(root, "run/docker.sock")}
}

func helper(ctx context.Context, log io.Writer, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", append(HelperArgs(), args...)...)
	cmd.Args[0], cmd.Stderr = "box", log
	return cmd
}

func call[T project.Loaded | project.Verdict | []project.OutlineReply | project.InventoryReply | string](cmd *exec.Cmd, into *T) error {
	output, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(output, into)
	}
	if err != nil {
		return fmt.Errorf("cannot run Compose: %w", err)
	}
	return nil
}
