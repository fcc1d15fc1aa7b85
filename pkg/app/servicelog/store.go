package servicelog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// A service's directory has a file for each container. Its name sorts by the container's creation. Its first line
// is a Removed in JSON, and the other lines come from Excerpt. Whoever changes the files has project.TurnLock.

const (
	dirPrefix = "logs." // of a service's directory, in the directory of its project

	// serviceBytes is what a service's files take on the disk. Half of it is reserved for its first containers.
	serviceBytes = 1 << 20
	blockBytes   = 4 << 10
)

// Removed is what a node has of a container that it has removed.
type Removed struct {
	ID      string    `json:"id"`
	Number  string    `json:"number"` // among its service's replicas
	Created time.Time `json:"created"`
	// IsReverted says that it belonged to a failed deploy.
	IsReverted bool `json:"reverted,omitempty"`

	Lines  []string  `json:"-"` // each as "TIME MESSAGE\n"
	Stored time.Time `json:"-"` // set by Load
}

// Store replaces what it has of the same container, and then deletes what exceeds the service's limit.
func Store(l projectdir.Local, service string, c Removed) error {
	if len(c.Lines) == 0 {
		return nil
	}
	dir := l.Path(dirPrefix + service)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	header, err := json.Marshal(c)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%020d-%.12s", c.Created.UnixNano(), c.ID)
	text := string(header) + "\n" + strings.Join(c.Lines, "")
	if err := atomicfile.Write(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		return err
	}
	return prune(dir)
}

// prune keeps the files of the containers that were created first, and the files that were stored last.
func prune(dir string) error {
	files, err := list(dir)
	if err != nil {
		return err
	}
	doomed := slices.DeleteFunc(slices.Clone(files), func(f fs.FileInfo) bool { return !isUnfinished(f) })
	files = slices.DeleteFunc(files, isUnfinished)

	files, reserved := skip(files, serviceBytes/2)
	slices.SortFunc(files, newestFirst)
	files, _ = skip(files, serviceBytes-reserved)
	for _, f := range append(doomed, files...) {
		if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	return nil
}

// skip leaves out the first files, as many as fit a limit.
func skip(files []fs.FileInfo, limit int64) (rest []fs.FileInfo, used int64) {
	for i, f := range files {
		size := (f.Size() + blockBytes - 1) / blockBytes * blockBytes
		if used+size > limit {
			return files[i:], used
		}
		used += size
	}
	return nil, used
}

func newestFirst(a, b fs.FileInfo) int {
	return cmp.Or(b.ModTime().Compare(a.ModTime()), strings.Compare(b.Name(), a.Name()))
}

// isUnfinished reports whether it is a temporary file of package atomicfile.
func isUnfinished(f fs.FileInfo) bool { return strings.HasPrefix(f.Name(), ".") }

// list sorts by name. A directory that is missing is empty.
func list(dir string) (files []fs.FileInfo, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil { // it may just have been deleted
			files = append(files, info)
		}
	}
	return files, nil
}

// Load returns a service's containers in the order of their creation. It leaves out what is damaged,
// which must not withhold the other logs.
func Load(l projectdir.Local, service string) (all []Removed) {
	files, _ := list(l.Path(dirPrefix + service))
	for _, f := range slices.DeleteFunc(files, isUnfinished) {
		text, _ := os.ReadFile(l.Path(dirPrefix+service, f.Name()))
		header, lines, _ := strings.Cut(string(text), "\n")
		c := Removed{Lines: slices.Collect(strings.Lines(lines)), Stored: f.ModTime()}
		if json.Unmarshal([]byte(header), &c) == nil {
			all = append(all, c)
		}
	}
	return all
}

// Services returns the services that have stored logs, the service with the newest log first.
func Services(l projectdir.Local) (names []string) {
	files, _ := list(l.Path()) // as in Load
	slices.SortFunc(files, newestFirst)
	for _, f := range files {
		if name, isLog := strings.CutPrefix(f.Name(), dirPrefix); isLog {
			names = append(names, name)
		}
	}
	return names
}

// Delete deletes the stored logs of a service.
func Delete(l projectdir.Local, service string) error {
	if err := os.RemoveAll(l.Path(dirPrefix + service)); err != nil {
		return fmt.Errorf("cannot delete the logs of service %s: %w", service, err)
	}
	return nil
}
