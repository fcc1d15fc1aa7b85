package freezer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// A File is the path of the file that freezes a cgroup. A cgroup that is gone has no processes,
// so it counts as frozen, and thawing it succeeds.
type File string

const v1Name, v2Name = "freezer.state", "cgroup.freeze"

// V1 takes the directory of a cgroup in the freezer's hierarchy.
func V1(dir string) File { return File(filepath.Join(dir, v1Name)) }

// V2 takes the directory of a cgroup in the unified hierarchy.
func V2(dir string) File { return File(filepath.Join(dir, v2Name)) }

func (f File) isV1() bool { return filepath.Base(string(f)) == v1Name }

// Freeze returns when all processes have stopped. The caller must Thaw after an error too.
func Freeze(ctx context.Context, files []File) error {
	for {
		areFrozen := true
		for _, f := range files {
			if err := f.write("FROZEN", "1"); err != nil { // v1 may miss a process at the first request
				return fmt.Errorf("cannot freeze a cgroup: %w", err)
			}
			isFrozen, err := f.isFrozen()
			if err != nil {
				return fmt.Errorf("cannot freeze a cgroup: %w", err)
			}
			areFrozen = areFrozen && isFrozen
		}
		if areFrozen {
			return nil
		}
		if !clock.Sleep(ctx, 2*time.Millisecond) {
			return fmt.Errorf("cannot freeze all processes: %w", context.Cause(ctx))
		}
	}
}

// Thaw tries every file, also after an error.
func Thaw(files []File) error {
	var failures []error
	for _, f := range files {
		if err := f.write("THAWED", "0"); err != nil {
			failures = append(failures, fmt.Errorf("cannot thaw a cgroup: %w", err))
		}
	}
	return errors.Join(failures...)
}

func (f File) write(v1, v2 string) error {
	value := v2
	if f.isV1() {
		value = v1
	}
	file, err := os.OpenFile(string(f), os.O_WRONLY, 0)
	if err != nil {
		return unlessGone(err)
	}
	defer func() { _ = file.Close() }() // the write has taken effect
	_, err = file.WriteString(value)
	return unlessGone(err)
}

func (f File) isFrozen() (bool, error) {
	name, wanted := filepath.Join(filepath.Dir(string(f)), "cgroup.events"), "frozen 1"
	if f.isV1() {
		name, wanted = string(f), "FROZEN"
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return true, unlessGone(err)
	}
	return strings.Contains(string(text), wanted), nil
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) {
		return nil
	}
	return err
}

// A Watch keeps files open, so that it is cheap to check them for each block of a copy.
type Watch []*os.File

// NewWatch returns a Watch that the caller must close.
func NewWatch(files []File) (Watch, error) {
	var w Watch
	for _, f := range files {
		file, err := os.Open(string(f))
		if unlessGone(err) != nil {
			w.Close()
			return nil, err
		}
		if err == nil {
			w = append(w, file)
		}
	}
	return w, nil
}

// Check fails if one of the cgroups is thawed.
func (w Watch) Check() error {
	for _, file := range w {
		var first [1]byte
		_, err := file.ReadAt(first[:], 0)
		if unlessGone(err) != nil {
			return err
		}
		if first[0] == '0' || first[0] == 'T' { // v1 says THAWED
			return fmt.Errorf("%s was thawed", filepath.Dir(file.Name()))
		}
	}
	return nil
}

// Close closes the files.
func (w Watch) Close() {
	for _, file := range w {
		_ = file.Close() // it was only read
	}
}
