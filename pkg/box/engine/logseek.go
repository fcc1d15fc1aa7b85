package engine

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"time"
)

// disorder is how far the times of neighbouring lines may be out of order.
const disorder = time.Second

// seek reads files, which are the newest first, backwards to the first line of the result. It
// closes the files before that line, and returns the others with the oldest positioned there.
func (l *logReader) seek(files []*os.File) ([]*os.File, error) {
	q := l.query
	if q.Tail < 0 && q.Since.IsZero() {
		return files, nil
	}
	wanted := 0
	before := func(text []byte) bool {
		if wanted == q.Tail {
			return true
		}
		line, err := parseLine(text)
		if err != nil {
			return false
		}
		if q.wants(line) {
			wanted++
		}
		clockWasWrong := line.Time.Before(l.created) // as after a boot, so earlier lines may still be wanted
		return line.Time.Before(q.Since.Add(-disorder)) && !clockWasWrong
	}
	for n, file := range files {
		offset, found, err := afterLast(file, before)
		if err != nil {
			return files, err
		}
		if !found {
			continue
		}
		for _, older := range files[n+1:] {
			_ = older.Close() // it was only read
		}
		_, err = file.Seek(offset, io.SeekStart)
		return files[:n+1], err
	}
	return files, nil
}

// afterLast calls match with the complete lines of a file, the last one first. It returns the offset
// behind the first that matches.
func afterLast(file *os.File, match func(line []byte) bool) (offset int64, found bool, err error) {
	info, err := file.Stat()
	if err != nil {
		return 0, false, err
	}
	var rest []byte // begins at start, and ends with the next line to be matched
	for start := info.Size(); start > 0; {
		block := make([]byte, min(start, max(16<<10, int64(len(rest)))))
		start -= int64(len(block))
		if _, err := file.ReadAt(block, start); errors.Is(err, io.EOF) { // truncated just now
			return 0, true, nil
		} else if err != nil {
			return 0, false, err
		}
		rest = slices.Concat(block, rest)
		rest = rest[:bytes.LastIndexByte(rest, '\n')+1] // without a line that is being written
		for len(rest) > 0 {
			from := bytes.LastIndexByte(rest[:len(rest)-1], '\n') + 1
			if from == 0 && start > 0 { // the line may begin in the block before
				break
			}
			if match(rest[from:]) {
				return start + int64(len(rest)), true, nil
			}
			rest = rest[:from]
		}
	}
	return 0, false, nil
}
