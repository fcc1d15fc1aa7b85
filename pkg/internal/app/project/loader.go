//go:build !client

package project

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
)

func runLoader(ctx context.Context, request LoadRequest, spool *os.File, log io.Writer) (Loaded, error) {
	input, _ := json.Marshal(request) // no field can fail
	cmd := helper(ctx, log, "load")
	cmd.Stdin, cmd.ExtraFiles = bytes.NewReader(input), []*os.File{spool}
	var loaded Loaded
	err := call(cmd, &loaded)
	return loaded, err
}
