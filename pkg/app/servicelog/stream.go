// Package servicelog reads a container's log from the engine, and stores parts of it beyond the container's removal.
// Package app/reconcile/engine writes those files, and noded reads them for `appctl logs`. The engine and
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

	"github.com/corebox-os/corebox/pkg/base/bulk"
)

const (
	// MaxLine is how many bytes ReadLine returns of a line.
	MaxLine = 1 << 20
	// MaxMessage is how many bytes Truncate leaves of a message.
	MaxMessage = 16 << 10
)

// Open returns the lines of standard output and standard error, each as "TIME MESSAGE". The options select the lines.
func Open(ctx context.Context, boxd client.APIClient, c container.InspectResponse, options client.ContainerLogsOptions) (io.ReadCloser, error) {
	options.ShowStdout, options.ShowStderr, options.Timestamps = true, true, true
	raw, err := boxd.ContainerLogs(ctx, c.ID, options)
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
		lines := bufio.NewWriter(writer)
		_, err := stdcopy.StdCopy(lines, lines, bulk.FlushFirst(raw, lines))
		_ = lines.Flush() // it fails only if the reader has left
		_ = raw.Close()   // it was only read
		writer.CloseWithError(err)
	}()
	return reader
}

// ReadLine returns the first MaxLine bytes of the next line, and io.EOF after the last.
func ReadLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		chunk, err := r.ReadSlice('\n')
		line = append(line, chunk[:min(len(chunk), MaxLine-len(line))]...)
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
