package gzip

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// counted counts what goes through it.
type counted struct {
	io.Reader
	n int64
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n += int64(n)
	return n, err
}

// copy packs or unpacks, and returns the sizes of both sides.
func (t *tool) copy(out io.Writer, in io.Reader, name string) (packed, plain int64, err error) {
	source := &counted{Reader: in}
	if t.unpack || t.test {
		r, err := t.open(source)
		if err != nil {
			return 0, 0, err
		}
		defer r.Close()
		plain, err = io.Copy(out, r)
		return source.n, plain, err
	}
	threads := t.threads
	if threads == 0 && small(in) {
		threads = 1
	}
	buffer := bufio.NewWriterSize(out, 1<<16)
	w, err := t.format.NewWriter(buffer, t.level, threads)
	if err != nil {
		return 0, 0, err
	}
	if _, err := io.Copy(w, source); err != nil {
		return 0, 0, err
	}
	if err := w.Close(); err != nil {
		return 0, 0, err
	}
	if err := buffer.Flush(); err != nil {
		return 0, 0, err
	}
	if file, ok := out.(*os.File); ok {
		if info, err := file.Stat(); err == nil {
			packed = info.Size()
		}
	}
	return packed, source.n, nil
}

// small says that a file is not worth waking other processors for.
func small(in io.Reader) bool {
	file, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Size() < 1<<20
}

func (t *tool) open(in io.Reader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(in, 1<<16)
	head, err := b.Peek(6)
	if err != nil && err != io.EOF {
		return nil, err
	}
	found := archive.Detect(head)
	if found == archive.Plain && t.print && t.force {
		return io.NopCloser(b), nil
	}
	if found != t.format {
		return nil, fmt.Errorf("it is not in %s format", t.format)
	}
	return found.NewReader(b)
}

func saved(packed, plain int64) float64 {
	if plain == 0 {
		return 0
	}
	return 100 * float64(plain-packed) / float64(plain)
}

// sizes prints the table of gzip -l. It unpacks the files, so it is right above 4 GiB too.
func (t *tool) sizes(files []string) error {
	fmt.Fprintln(t.call.Out, "         compressed        uncompressed  ratio uncompressed_name")
	t.unpack = true
	var allPacked, allPlain int64
	print := func(packed, plain int64, name string) {
		fmt.Fprintf(t.call.Out, "%19d %19d %5.1f%% %s\n", packed, plain, saved(packed, plain), name)
	}
	for _, name := range files {
		in, err := os.Open(name)
		if err != nil {
			t.call.Warn(cli.Cannot("open", name, err))
			continue
		}
		packed, plain, err := t.copy(io.Discard, in, name)
		in.Close()
		if err != nil {
			t.call.Warn(cli.Cannot("decompress", name, err))
			continue
		}
		allPacked, allPlain = allPacked+packed, allPlain+plain
		print(packed, plain, t.target(name))
	}
	if len(files) > 1 {
		print(allPacked, allPlain, "(totals)")
	}
	return nil
}
