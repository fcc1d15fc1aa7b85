package tar

import (
	"archive/tar"
	"bufio"
	"fmt"
	"io"
	"os"
	"time"
)

// openArchive returns the file at the offset of the first new member.
func (t *tool) openArchive() (*os.File, error) {
	if !t.appends {
		return os.Create(t.file)
	}
	file, err := os.OpenFile(t.file, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	if err := t.seekEnd(file); err != nil {
		_ = file.Close() // nothing was written
		return nil, fmt.Errorf("it is not a whole, uncompressed archive: %w", err)
	}
	return file, nil
}

func (t *tool) seekEnd(file *os.File) error {
	t.stored = map[string]time.Time{}
	content, end := &counter{Reader: bufio.NewReaderSize(file, 1<<20)}, int64(0)
	for members := tar.NewReader(content); ; {
		h, err := members.Next()
		if err == io.EOF {
			_, err = file.Seek(end, io.SeekStart)
			return err
		}
		if err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, members); err != nil {
			return err
		}
		end = (content.n + blockSize - 1) / blockSize * blockSize
		t.stored[h.Name] = h.ModTime
	}
}

// isUpToDate never holds for a directory, whose files may be newer.
func (t *tool) isUpToDate(member, path string) bool {
	modified, isStored := t.stored[member]
	if !t.updates || !isStored {
		return false
	}
	stat := os.Lstat
	if t.follow {
		stat = os.Stat
	}
	info, err := stat(path)
	return err == nil && !info.IsDir() && info.ModTime().Unix() <= modified.Unix()
}
