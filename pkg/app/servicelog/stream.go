// Package servicelog reads a container's log from the engine, and stores parts of it beyond the container's removal.
// Package app/helper/internal/reconcile/engine writes those files, and noded reads them for `appctl logs`. The engine and
// `docker logs` know nothing of them.
// It runs on each node, in the helper process and in noded.
package servicelog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

const (
	// MaxLine is how many bytes ReadLine returns of a line.
	MaxLine = 1 << 20
	// MaxMessage is how many bytes Truncate leaves of a message.
	MaxMessage = 16 << 10
)

// Open returns the lines of standard output and standard error, each as "TIME MESSAGE". tail is a number, or "all".
func Open(ctx context.Context, boxd client.APIClient, c container.InspectResponse, tail string, follow bool) (io.ReadCloser, error) {
	raw, err := boxd.ContainerLogs(ctx, c.ID, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true, Timestamps: true, Tail: tail, Follow: follow})
	if err != nil {
		return nil, err
	}
	if c.Config != nil && c.Config.Tty {
		return raw, nil
	}
	return demultiplex(raw), nil
}

// demultiplex joins standard output and standard error. It closes raw when that ends, which it
// does with the request, or when the result is closed.
func demultiplex(raw io.ReadCloser) io.ReadCloser {
	reader, writer := io.Pipe()
	go func() {
		_, err := stdcopy.StdCopy(writer, writer, raw)
		_ = raw.Close() // it was only read
		writer.CloseWithError(err)
	}()
	return reader
}

// ReadLine returns the first MaxLine bytes of the next line, and io.EOF after the last.
func ReadLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part[:min(len(part), MaxLine-len(line))]...)
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if errors.Is(err, io.EOF) && len(line) > 0 {
			return line, nil
		}
		return bytes.TrimRight(line, "\r\n"), err
	}
}

// Truncate comes AFTER the redaction, which would miss a secret that is cut.
func Truncate(message string) string {
	if len(message) > MaxMessage {
		return message[:MaxMessage] + " [truncated]"
	}
	return message
}
