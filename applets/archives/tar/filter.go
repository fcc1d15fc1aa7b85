package tar

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"

	"github.com/corebox-os/corebox/pkg/base/archive"
)

const (
	blockSize  = 512
	bufferSize = 128 << 10
)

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

// A seekable is an archive in a regular file, which its opener closes.
type seekable struct{ *os.File }

func (seekable) Close() error { return nil }

func isUncompressedFile(r io.Reader) bool {
	file, isFile := r.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	at, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return false
	}
	head := make([]byte, blockSize)
	_, err = file.ReadAt(head, at)
	return err == nil && archive.Detect(head) == archive.Plain
}

// skipping returns a reader with which package tar passes over unwanted contents without reading them, if it can.
func skipping(buffer *bufio.Reader, content *counter) io.Reader {
	if file, ok := content.Reader.(seekable); ok {
		return skipper{buffer, content, file}
	}
	return buffer
}

type skipper struct {
	*bufio.Reader
	content *counter // what the buffer reads
	file    seekable // what content reads
}

// Seek only goes forward from the current position.
func (s skipper) Seek(offset int64, whence int) (int64, error) {
	if whence != io.SeekCurrent || offset < 0 {
		return 0, errors.ErrUnsupported
	}
	discarded, err := s.Discard(int(min(offset, int64(s.Buffered()))))
	if rest := offset - int64(discarded); rest > 0 {
		_, err = s.file.Seek(rest, io.SeekCurrent)
		s.content.n += rest
	}
	return s.content.n - int64(s.Buffered()), err
}

func (t *tool) filter(command string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", command)
	cmd.Stderr = t.call.Err
	return cmd
}

func (t *tool) decompress(file io.Reader) (io.ReadCloser, error) {
	if t.compressor == "" && isUncompressedFile(file) {
		return seekable{file.(*os.File)}, nil
	}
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
