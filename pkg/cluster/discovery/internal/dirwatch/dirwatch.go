// Package dirwatch follows directories of configuration files.
package dirwatch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/corebox-os/corebox/pkg/base/cadence"
)

// rescan catches what inotify cannot: a new directory, or a change behind a symlink.
const rescan = 2 * time.Second

// Run calls scan at once, whenever one of dirs changes, and every few seconds, until ctx ends.
func Run(ctx context.Context, dirs []string, scan func()) {
	var events <-chan fsnotify.Event
	var overflows <-chan error
	watcher, err := fsnotify.NewBufferedWatcher(64)
	if err == nil { // else the timer alone does it
		defer func() { _ = watcher.Close() }()
		events, overflows = watcher.Events, watcher.Errors
	}
	for {
		for _, dir := range dirs {
			if watcher != nil {
				_ = watcher.Add(dir) // it may not exist yet
			}
		}
		for len(events) > 0 {
			<-events
		}
		scan()
		select {
		case <-ctx.Done():
			return
		case <-events:
		case <-overflows: //nolint:errcheck // reading the directory again makes up for lost events
		case <-cadence.Next(rescan):
		}
	}
}

// A File is a configuration file, or the reason why it cannot be used.
type File struct {
	Path string
	ID   string // the name without .conf
	Text string
	Err  error
}

// Files reads the files *.conf of dirs, each of up to limit bytes. The first directory that
// has a name hides the others. Other files are errors, except for hidden ones and those with
// a suffix in ignore: a misnamed file must not be passed over silently.
func Files(dirs []string, limit int, ignore ...string) []File {
	var files []File
	paths := map[string]string{}
	for _, dir := range slices.Backward(dirs) {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			files = append(files, File{Path: dir, Err: err})
		}
		for _, entry := range entries {
			paths[entry.Name()] = filepath.Join(dir, entry.Name())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		f := File{Path: paths[name], ID: strings.TrimSuffix(name, ".conf")}
		switch {
		case name[0] == '.' || strings.HasSuffix(name, "~") || slices.Contains(ignore, filepath.Ext(name)):
			continue
		case f.ID == name:
			f.Err = errors.New("ignored: the name does not end in .conf")
		default:
			f.Text, f.Err = Read(f.Path, limit)
		}
		if !errors.Is(f.Err, fs.ErrNotExist) {
			files = append(files, f)
		}
	}
	return files
}

// Read returns the content of a regular file of up to limit bytes.
func Read(path string, limit int) (string, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO must not block
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return "", errors.Join(err, fmt.Errorf("%s is not a regular file", path))
	}
	text, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	if len(text) > limit {
		return "", fmt.Errorf("%s is larger than %d KiB", path, limit>>10)
	}
	return string(text), err
}
