// Package tail reads the ends of files, and waits for what is added to them. The applet
// tail uses it.
package tail

import (
	"bytes"
	"io"

	"github.com/corebox-os/corebox/applets/internal/stream"
)

const blockSize = 64 << 10

// Lines writes the last n lines of r, which end in end. Of an r that can seek, only the
// end is read.
func Lines(w io.Writer, r io.Reader, n int, end byte) error {
	if rest := stream.Rest(r); rest != nil {
		from, err := stream.LastLines(rest, uint64(n), end)
		if err != nil {
			return err
		}
		return copyEnd(w, r.(io.ReadSeeker), from, rest.Size())
	}
	var blocks [][]byte
	lines := 0
	for {
		block := make([]byte, blockSize)
		size, err := io.ReadFull(r, block)
		block = block[:size]
		blocks = append(blocks, block)
		lines += bytes.Count(block, []byte{end})
		for len(blocks) > 1 {
			first := bytes.Count(blocks[0], []byte{end})
			if lines-first <= n {
				break
			}
			lines -= first
			blocks = blocks[1:]
		}
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			text := bytes.Join(blocks, nil)
			_, err := w.Write(text[start(text, n, end):])
			return err
		}
		if err != nil {
			return err
		}
	}
}

// copyEnd skips to from, and leaves the file at size, where a follower goes on.
func copyEnd(w io.Writer, file io.ReadSeeker, from, size int64) error {
	if _, err := file.Seek(from, io.SeekCurrent); err != nil {
		return err
	}
	_, err := io.Copy(w, io.LimitReader(file, size-from))
	return err
}

// start is where the last n lines of text begin.
func start(text []byte, n int, end byte) int {
	at := len(text)
	if at > 0 && text[at-1] == end {
		at--
	}
	if n == 0 {
		return len(text)
	}
	for ; n > 0; n-- {
		if at = bytes.LastIndexByte(text[:at], end); at < 0 {
			return 0
		}
	}
	return at + 1
}

// Bytes writes the last n bytes of r.
func Bytes(w io.Writer, r io.Reader, n int64) error {
	if rest := stream.Rest(r); rest != nil {
		return copyEnd(w, r.(io.ReadSeeker), max(0, rest.Size()-n), rest.Size())
	}
	var kept []byte
	for block := make([]byte, blockSize); ; {
		size, err := r.Read(block)
		kept = append(kept, block[:size]...)
		if extra := int64(len(kept)) - n; extra > blockSize || err == io.EOF {
			kept = kept[:copy(kept, kept[max(extra, 0):])]
		}
		if err == io.EOF {
			_, err := w.Write(kept)
			return err
		}
		if err != nil {
			return err
		}
	}
}

// After writes r without its first n lines.
func After(w io.Writer, r io.Reader, n int, end byte) error {
	for block := make([]byte, blockSize); n > 0; {
		size, err := r.Read(block)
		text := block[:size]
		for n > 0 {
			i := bytes.IndexByte(text, end)
			if i < 0 {
				text = nil
				break
			}
			text = text[i+1:]
			n--
		}
		if _, err := w.Write(text); err != nil {
			return err
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
	_, err := io.Copy(w, r)
	return err
}
