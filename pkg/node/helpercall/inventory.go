package helpercall

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Inventory returns the data on the node that has this root directory.
func Inventory(ctx context.Context, root string, request project.InventoryRequest, log io.Writer) ([]project.Stored, error) {
	input, _ := json.Marshal(request) // strings always encode
	cmd := helper(ctx, log, project.InventoryVerb)
	cmd.Stdin, cmd.Env = bytes.NewReader(input), nodeEnvironment(root)
	var reply project.InventoryReply
	if err := call(cmd, &reply); err != nil {
		return nil, err
	}
	if reply.Failure != "" {
		return nil, errors.New(reply.Failure)
	}
	return reply.Stored, nil
}
