package console

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// cat copies its input, and exits with 7.
type cat struct {
	*io.PipeWriter
	output *io.PipeReader
}

func startCat(context.Context, Request) (Process, error) {
	output, input := io.Pipe()
	return cat{input, output}, nil
}

func (c cat) CloseWrite() error { return c.Close() }
func (c cat) Resize(Size)       {}

func (c cat) Wait(ctx context.Context, stdout, _ io.Writer) (int, error) {
	defer context.AfterFunc(ctx, func() { c.CloseWithError(ctx.Err()) })()
	_, err := io.Copy(stdout, c.output)
	return 7, err
}

func serve(t *testing.T, start func(context.Context, Request) (Process, error)) (net.Conn, <-chan Result) {
	near, far := net.Pipe()
	outcome := make(chan Result, 1)
	go func() { outcome <- Serve(t.Context(), far, start) }()
	return near, outcome
}

func TestInputOutputAndStatusArrive(t *testing.T) {
	conn, outcome := serve(t, startCat)
	c, err := start(conn, Request{})
	require.NoError(t, err)
	input := strings.Repeat("\x00\xff\r\n", maxFrame)
	sent := make(chan error)
	go func() { sent <- c.send(strings.NewReader(input)) }()
	var output strings.Builder
	status, err := c.wait(&output, io.Discard)
	require.NoError(t, errors.Join(err, <-sent, conn.Close()))
	require.Equal(t, 7, status)
	require.True(t, input == output.String())
	require.Equal(t, Result{Status: 7}, <-outcome)
}

func TestAnInputThatFailsHasNoEnd(t *testing.T) {
	conn, outcome := serve(t, startCat)
	c, err := start(conn, Request{})
	require.NoError(t, err)
	require.ErrorContains(t, c.send(io.MultiReader(strings.NewReader("a part"), iotest.ErrReader(errors.New("bad sector")))), "bad sector")
	require.NoError(t, conn.Close())
	require.NotEmpty(t, (<-outcome).Error, "cat has seen the end of its input")
}

func TestNoCommandIsAlteredOnItsWay(t *testing.T) {
	const latin1 = "caf\xe9"
	for _, r := range []Request{{Command: []string{"rm", latin1}}, {Entrypoint: []string{latin1}}, {Env: []string{"A=" + latin1}}, {User: latin1}, {Dir: latin1}} {
		var sent bytes.Buffer
		_, err := start(&sent, r)
		require.ErrorContains(t, err, "not valid UTF-8")
		require.Zero(t, sent.Len())
	}
	_, err := start(new(bytes.Buffer), Request{Command: []string{"rm", "café"}})
	require.NoError(t, err)
}

func TestNothingStartsWithoutARequest(t *testing.T) {
	for _, sent := range []string{"", "i\x00\x00\x00\x02{}", "q\x00\x00\x00\x01{", "q\x00\x00\x00\x09{}", "q\xff\xff\xff\xff"} {
		conn, outcome := serve(t, nil)
		_, _ = io.WriteString(conn, sent) // the node may have closed
		require.NoError(t, conn.Close())
		require.Contains(t, (<-outcome).Error, "cannot read the command")
	}
}

func FuzzWait(f *testing.F) {
	f.Add([]byte("o\x00\x00\x00\x01ae\x00\x00\x00\x00r\x00\x00\x00\x0c{\"status\":3}"))
	f.Add([]byte("o\x00\x00\x00\x01a"))
	f.Fuzz(func(t *testing.T, frames []byte) {
		c := client{wire{conn: bytes.NewBuffer(frames)}}
		_, err := c.wait(io.Discard, io.Discard)
		require.True(t, err != nil || bytes.ContainsRune(frames, rune(result)), "a success without a result")
	})
}
