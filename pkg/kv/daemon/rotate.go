package daemon

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A rotating log begins a new file when the old one is large, and keeps some of the old.
// logrus writes one line at a time, under a lock.
type rotating struct {
	rotation
	path string
	file *os.File
	size int64
}

// rotation is etcd's --log-rotation-config-json.
type rotation struct {
	MaxSize    int64 `json:"maxsize"`    // MB; 100 when zero
	MaxAge     int   `json:"maxage"`     // days that old files are kept; 0 for ever
	MaxBackups int   `json:"maxbackups"` // old files that are kept; 0 for all
	LocalTime  bool  `json:"localtime"`  // in the names of old files
	Compress   bool  `json:"compress"`
}

func openRotating(path, options string) (*rotating, error) {
	r := &rotating{path: path}
	if err := json.Unmarshal([]byte(options), &r.rotation); err != nil {
		return nil, fmt.Errorf("improperly formatted log rotation config: %w", err)
	}
	r.MaxSize = cmp.Or(r.MaxSize, 100)
	return r, r.open()
}

func (r *rotating) open() (err error) {
	if r.file, err = os.OpenFile(r.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600); err != nil {
		return err
	}
	r.size, err = r.file.Seek(0, io.SeekEnd)
	return err
}

func (r *rotating) Write(line []byte) (int, error) {
	if r.size > 0 && r.size+int64(len(line)) > r.MaxSize<<20 {
		if err := r.rotate(time.Now()); err != nil {
			return 0, err
		}
	}
	n, err := r.file.Write(line)
	r.size += int64(n)
	return n, err
}

func (r *rotating) rotate(now time.Time) error {
	if !r.LocalTime {
		now = now.UTC()
	}
	extension := filepath.Ext(r.path)
	stem := strings.TrimSuffix(r.path, extension)
	old := stem + "-" + now.Format("2006-01-02T15-04-05.000") + extension
	err := errors.Join(r.file.Close(), os.Rename(r.path, old), r.open())
	if err == nil && r.Compress {
		err = compress(old)
	}
	return errors.Join(err, r.clean(stem, extension, now))
}

// clean removes old files that are too many or too old.
func (r *rotating) clean(stem, extension string, now time.Time) error {
	old, err := filepath.Glob(stem + "-[0-9]*" + extension + "*")
	if err != nil {
		return err
	}
	slices.Sort(old) // by time
	for i, path := range old {
		info, statErr := os.Stat(path)
		if statErr != nil {
			continue
		}
		if r.MaxBackups > 0 && i < len(old)-r.MaxBackups || r.MaxAge > 0 && now.Sub(info.ModTime()) > time.Duration(r.MaxAge)*24*time.Hour {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

func compress(path string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(path+".gz", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	packed := gzip.NewWriter(out)
	_, err = io.Copy(packed, in)
	if err := errors.Join(err, packed.Close(), out.Close()); err != nil {
		return err
	}
	return os.Remove(path)
}
