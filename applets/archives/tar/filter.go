package tar

import (
	"errors"
	"io"
	"os/exec"

	"github.com/corebox-os/corebox/pkg/base/archive"
)

const blockSize = 512

// A counter counts the bytes read, and repeats the first error.
type counter struct {
	io.Reader
	n   int64
	err error
}

func (c *counter) Read(p []byte) (n int, err error) {
	if c.err == nil {
		n, c.err = c.Reader.Read(p)
		c.n += int64(n)
	}
	return n, c.err
}

func (t *tool) filter(command string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", command)
	cmd.Stderr = t.call.Err
	return cmd
}

func (t *tool) decompress(file io.Reader) (io.ReadCloser, error) {
	if t.compressor == "" {
		plain, _, err := archive.Open(file)
		return plain, err
	}
	r, w := io.Pipe()
	cmd := t.filter(t.compressor + " -d")
	cmd.Stdin, cmd.Stdout = file, w
	go func() { w.CloseWithError(cmd.Run()) }()
	return r, nil
}

func (t *tool) compress(file io.Writer) (io.WriteCloser, error) {
	if t.compressor == "" {
		return t.format.NewWriter(file, 0, 0)
	}
	cmd := t.filter(t.compressor)
	cmd.Stdout = file
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return filterInput{input, cmd}, cmd.Start()
}

// A filterInput reports the program's failure when it is closed.
type filterInput struct {
	io.WriteCloser
	cmd *exec.Cmd
}

func (f filterInput) Close() error { return errors.Join(f.WriteCloser.Close(), f.cmd.Wait()) }
