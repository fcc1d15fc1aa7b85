package helpercall

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Foresee returns the problems of an outline on the node that has this root directory. It changes nothing.
func Foresee(ctx context.Context, root string, o project.Outline, log io.Writer) ([]project.OutlineReply, error) {
	input, _ := json.Marshal(o) // it was JSON before
	cmd := helper(ctx, log, "foresee")
	cmd.Stdin, cmd.Env = bytes.NewReader(input), nodeEnvironment(root)
	var problems []project.OutlineReply
	err := call(cmd, &problems)
	return problems, err
}
