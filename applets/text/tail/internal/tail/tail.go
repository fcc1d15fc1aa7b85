// Package tail reads the ends of files, and waits for what is added to them. The applet
// tail uses it.
package tail

import (
	"bytes"
	"io"
)

const blockSize = 64 << 10

// Lines writes the last n lines of r, which end in end. Of an r that can seek, only the
// end is read.
func Lines(w io.Writer, r io.Reader, n int, end byte) error {
	if file, ok := r.(io.ReadSeeker); ok {
		if size, err := file.Seek(0, io.SeekEnd); err == nil {
			text, err := lastOf(file, size, n, end)
			if err == nil {
				_, err := w.Write(text)
				return err
			}
			// The files of sysfs and the like are not as long as they say.
			if _, err := file.Seek(0, io.SeekStart); err != nil {
				return err
			}
		}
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

// lastOf reads blocks backwards until they hold n lines and the end of one before.
func lastOf(file io.ReadSeeker, size int64, n int, end byte) ([]byte, error) {
	var text []byte
	for at := size; at > 0 && bytes.Count(text, []byte{end}) <= n; {
		step := min(at, max(blockSize, int64(len(text))))
		at -= step
		if _, err := file.Seek(at, io.SeekStart); err != nil {
			return nil, err
		}
		more := make([]byte, step, step+int64(len(text)))
		if _, err := io.ReadFull(file, more); err != nil {
			return nil, err
		}
		text = append(more, text...)
	}
	_, err := file.Seek(size, io.SeekStart)
	return text[start(text, n, end):], err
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
	if file, ok := r.(io.Seeker); ok {
		if size, err := file.Seek(0, io.SeekEnd); err == nil {
			if _, err := file.Seek(max(0, size-n), io.SeekStart); err != nil {
				return err
			}
			_, err := io.Copy(w, r)
			return err
		}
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
