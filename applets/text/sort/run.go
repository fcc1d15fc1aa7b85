package sort

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// A run is a temporary file of sorted lines. It has no name, so the kernel frees it however the process ends.
type run struct {
	file  *os.File
	level int // how often its lines have been merged
}

// newRun takes the directories of -T in rotation; number counts the runs.
func newRun(dirs []string, number, level int) (*run, error) {
	dir := ""
	if len(dirs) > 0 {
		dir = dirs[number%len(dirs)]
	}
	file, dir, err := stream.TempFile(dir)
	if err != nil {
		return nil, tempError("create", dir, err)
	}
	return &run{file, level}, nil
}

func tempError(verb, dir string, err error) error {
	return fmt.Errorf("%w; choose another directory with -T", cli.Cannot(verb, "a temporary file in "+dir, err))
}

func (r *run) cannot(verb string, err error) error {
	return tempError(verb, filepath.Dir(r.file.Name()), err)
}

func (r *run) fill(write func(*bufio.Writer) error) error {
	w := bufio.NewWriterSize(r.file, blockSize)
	if err := write(w); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return r.cannot("write", err)
	}
	return nil
}

// lines returns a source for order.Merge.
func (r *run) lines(end byte) func() ([]byte, error) {
	return linesOf(io.NewSectionReader(r.file, 0, math.MaxInt64), end, func(err error) error { return r.cannot("read", err) })
}

func linesOf(r io.Reader, end byte, explain func(error) error) func() ([]byte, error) {
	in := bufio.NewReaderSize(r, blockSize)
	var long []byte
	return func() ([]byte, error) {
		line, err := in.ReadSlice(end)
		if err == bufio.ErrBufferFull {
			long = append(long[:0], line...)
			for err == bufio.ErrBufferFull {
				line, err = in.ReadSlice(end)
				long = append(long, line...)
			}
			line = long
		}
		if err == io.EOF && len(line) == 0 {
			return nil, io.EOF
		}
		if err == io.EOF { // the last line has no end
			return line, nil
		}
		if err != nil {
			return nil, explain(err)
		}
		return line[:len(line)-1], nil
	}
}

func (r *run) close() { _ = r.file.Close() } // its lines are no longer needed
