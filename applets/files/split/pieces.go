package split

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type splitter struct {
	call                         *cli.Call
	mode                         rune // the option that gave count
	count                        int64
	separator                    byte
	wholeLines, noEmpty, verbose bool
	names                        names

	source os.FileInfo
	in     *bufio.Reader
	copied int64
	held   bytes.Buffer // what -C has read ahead
}

func (s *splitter) split(in *os.File) (err error) {
	if s.source, err = in.Stat(); err != nil {
		return err
	}
	s.in = bufio.NewReaderSize(in, 128<<10)
	fill := func(w io.Writer) error { return s.copyLines(w, s.count) }
	switch s.mode {
	case 'n':
		return s.divide(in)
	case 'b':
		fill = func(w io.Writer) error { return s.copyBytes(w, s.count) }
	case 'C':
		fill = s.copyFittingLines
	}
	s.names.settle(0)
	for {
		if _, err := s.in.Peek(1); err == io.EOF && s.held.Len() == 0 {
			return nil
		} else if err != nil && err != io.EOF {
			return cli.Cannot("read", in.Name(), err)
		}
		if err := s.piece(fill); err != nil {
			return err
		}
	}
}

// divide makes count pieces of equal size; the last takes the remainder.
func (s *splitter) divide(in *os.File) error {
	start, err := in.Seek(0, io.SeekCurrent)
	if err != nil || !s.source.Mode().IsRegular() {
		return fmt.Errorf("cannot determine the size of %s: -n needs a regular file", in.Name())
	}
	total := s.source.Size() - start
	s.names.settle(uint64(s.count))
	for i := int64(1); i <= s.count; i++ {
		size := min(i*max(total/s.count, 1), total) - s.copied
		if _, err := s.in.Peek(1); i == s.count && err != io.EOF {
			size = math.MaxInt64 // files in /proc hold more than their size
		}
		if size <= 0 && s.noEmpty {
			continue
		}
		if err := s.piece(func(w io.Writer) error {
			if s.wholeLines && size > 0 {
				return cmp.Or(s.copyBytes(w, size-1), s.copyLines(w, 1))
			}
			return s.copyBytes(w, size)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (s *splitter) piece(fill func(io.Writer) error) error {
	name, err := s.names.next()
	if err != nil {
		return err
	}
	if info, err := os.Stat(name); err == nil && os.SameFile(info, s.source) {
		return fmt.Errorf("cannot create %s: it is the input", name)
	}
	if s.verbose {
		if _, err := fmt.Fprintf(s.call.Out, "creating file '%s'\n", name); err != nil {
			return err
		}
	}
	f, err := os.Create(name)
	if err != nil {
		return cli.Cannot("create", name, err)
	}
	w := bufio.NewWriterSize(f, 64<<10)
	if err := cmp.Or(fill(w), w.Flush(), f.Close()); err != nil {
		return cli.Cannot("write", name, err)
	}
	return nil
}

func (s *splitter) copyBytes(w io.Writer, count int64) error {
	n, err := io.Copy(w, io.LimitReader(s.in, count))
	s.copied += n
	return err
}

func (s *splitter) copyLines(w io.Writer, count int64) error {
	for count > 0 {
		part, readErr := s.in.ReadSlice(s.separator)
		s.copied += int64(len(part))
		switch _, err := w.Write(part); {
		case err != nil || readErr == io.EOF:
			return err
		case readErr == nil:
			count--
		case readErr != bufio.ErrBufferFull:
			return readErr
		}
	}
	return nil
}

// copyFittingLines cuts a line only if it is longer than a whole piece.
func (s *splitter) copyFittingLines(w io.Writer) error {
	for free := s.count; ; {
		before := s.copied
		if err := s.copyBytes(&s.held, min(free-int64(s.held.Len()), 128<<10)); err != nil {
			return err
		}
		full, ended := int64(s.held.Len()) == free, s.copied == before
		size := bytes.LastIndexByte(s.held.Bytes(), s.separator) + 1
		if ended && !full || full && size == 0 && free == s.count {
			size = s.held.Len()
		}
		free -= int64(size)
		if _, err := w.Write(s.held.Next(size)); err != nil || full || ended {
			return err
		}
	}
}
