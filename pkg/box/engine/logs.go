package engine

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/fsnotify/fsnotify"
	"github.com/moby/moby/api/types/container"
)

// A Line is one record of a container's log.
type Line struct {
	Log    string
	Stream string // stdout or stderr
	Time   time.Time
}

// LogQuery says which lines are wanted.
type LogQuery struct {
	Since, Until time.Time // zero for no limit
	Tail         int       // only the last lines; negative for all
	Follow       bool      // go on until the container ends, or until Until
}

// HasLog fails if what a container prints is not kept.
func (e *Engine) HasLog(c *Container) error {
	if r := c.Record(); r.Host.LogConfig.Type == "none" {
		return errdefs.ErrNotImplemented.WithMessage("configured logging driver does not support reading")
	}
	return nil
}

// Logs hands the lines of a container's log to show, until there are no more or show fails.
func (e *Engine) Logs(ctx context.Context, c *Container, q LogQuery, show func(Line) error) error {
	if err := e.HasLog(c); err != nil {
		return err
	}
	r := c.Record()
	l := &logReader{path: cmp.Or(r.More.Log, e.logPath(r.ID)), query: q, show: show, created: r.Created}
	defer l.close()
	if err := l.past(); err != nil || !q.Follow {
		return err
	}
	ended := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		e.Wait(ctx, c, container.WaitConditionNotRunning)
		close(ended)
	}()
	return l.follow(ctx, ended)
}

type logReader struct {
	path    string
	query   LogQuery
	show    func(Line) error
	created time.Time // of the container

	file *os.File
	rest []byte // the start of a line that is being written
}

func (l *logReader) close() {
	if l.file != nil {
		l.file.Close()
	}
}

// past shows the wanted lines of the rotated files, the oldest first, and then those of the
// current one, which stays open.
func (l *logReader) past() error {
	files, err := l.newer()
	if err == nil {
		files, err = l.seek(files)
	}
	return l.readAll(files, err)
}

func (q *LogQuery) wants(line Line) bool {
	return !line.Time.Before(q.Since) && (q.Until.IsZero() || !line.Time.After(q.Until))
}

// read shows the whole lines that the open file holds behind what was read.
func (l *logReader) read() error {
	if l.file == nil {
		return nil
	}
	if err := l.rewindIfTruncated(); err != nil {
		return err
	}
	lines := bufio.NewReaderSize(l.file, 64<<10)
	for {
		packed, err := lines.ReadBytes('\n')
		l.rest = append(l.rest, packed...)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		line, err := parseLine(l.rest)
		l.rest = l.rest[:0]
		if err != nil || !l.query.wants(line) {
			continue // a line that a full disk cut is passed over
		}
		if err := l.show(line); err != nil {
			return err
		}
	}
}

// rewindIfTruncated follows a file that was emptied in place, as by logrotate's copytruncate.
func (l *logReader) rewindIfTruncated() error {
	info, err := l.file.Stat()
	if err != nil {
		return err
	}
	at, err := l.file.Seek(0, io.SeekCurrent)
	if err != nil || at <= info.Size() {
		return err
	}
	l.rest = nil
	_, err = l.file.Seek(0, io.SeekStart)
	return err
}

// parseLine reads a record in Docker's format or in Kubernetes'.
func parseLine(text []byte) (line Line, err error) {
	if bytes.HasPrefix(text, []byte("{")) {
		return line, json.Unmarshal(text, &line)
	}
	fields := strings.SplitN(string(text), " ", 4)
	if len(fields) < 4 {
		return line, errors.New("it is truncated")
	}
	line.Stream, line.Log = fields[1], fields[3]
	if fields[2] == "P" {
		line.Log = strings.TrimSuffix(line.Log, "\n")
	}
	line.Time, err = time.Parse(time.RFC3339Nano, fields[0])
	return line, err
}

func (l *logReader) follow(ctx context.Context, ended <-chan struct{}) error {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return err
	}
	defer watcher.Close()
	if err := watcher.Add(filepath.Dir(l.path)); err != nil {
		return err
	}
	var over <-chan time.Time
	if !l.query.Until.IsZero() {
		over = time.After(time.Until(l.query.Until))
	}
	for last := false; !last; {
		if err := l.catchUp(); err != nil {
			return err
		}
		select {
		case <-watcher.Events:
		case err := <-watcher.Errors:
			if !errors.Is(err, fsnotify.ErrEventOverflow) { // after a slow client
				return err
			}
		case <-ended:
			last = true
		case <-over:
			last = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return l.catchUp()
}

// catchUp shows the rest of the open file, and all files that have followed it.
func (l *logReader) catchUp() error {
	newer, err := l.newer()
	if err == nil {
		err = l.read() // AFTER the look: with a newer one there, this one is whole
	}
	return l.readAll(newer, err)
}

// readAll shows files, which are the newest first, and leaves that one open. After an error, also
// the caller's, it only closes the others.
func (l *logReader) readAll(files []*os.File, err error) error {
	for _, file := range slices.Backward(files) {
		l.close()
		if l.file, l.rest = file, nil; err == nil {
			err = l.read()
		}
	}
	return err
}

// newer opens the files that came after the open one, the newest first. A rotation meanwhile moves
// them the same way, so none is missed; one may be met twice, and one number be free.
func (l *logReader) newer() (files []*os.File, err error) {
	for n, free := 0, 0; free < 2; n++ {
		path := l.path
		if n > 0 {
			path += fmt.Sprint(".", n)
		}
		file, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			free++
			continue
		}
		if err != nil {
			return files, err
		}
		free = 0
		if sameFile(file, l.file) {
			return files, file.Close()
		}
		if at := slices.IndexFunc(files, func(f *os.File) bool { return sameFile(f, file) }); at >= 0 {
			for _, since := range files[at:] { // those behind it have overtaken it, or come again
				since.Close()
			}
			files = files[:at]
		}
		files = append(files, file)
	}
	return files, nil
}

// sameFile is false when one is nil.
func sameFile(a, b *os.File) bool {
	first, _ := a.Stat()
	second, _ := b.Stat()
	return os.SameFile(first, second)
}
