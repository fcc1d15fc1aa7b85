package sed

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/sed"
)

// A run is one call of sed.
type run struct {
	call    *cli.Call
	machine *sed.Machine
	backup  string
	follows bool // symlinks, when editing in place
	missed  bool // a file could not be read
}

func (r *run) files(names []string, inPlace, separate bool) (code int, err error) {
	if inPlace {
		if len(names) == 0 {
			return 0, fmt.Errorf("cannot edit standard input in place; name a file")
		}
		for _, name := range names {
			if code, quit, err := r.replace(name); err != nil || quit {
				return code, err
			}
		}
		return 0, nil
	}
	if len(names) == 0 {
		names = []string{"-"}
	}
	var open *os.File
	defer func() { open.Close() }()
	next := func() (sed.Input, bool) {
		for len(names) > 0 {
			name := names[0]
			names = names[1:]
			if name == "-" {
				return sed.Input{Name: name, Reader: r.call.Live(r.call.In)}, true
			}
			open.Close()
			if f := r.open(name); f != nil {
				open = f
				return sed.Input{Name: name, Reader: r.call.Live(f)}, true
			}
		}
		return sed.Input{}, false
	}
	if !separate {
		code, _, err := r.machine.Run(next, r.call.Out)
		r.rewind()
		return code, err
	}
	for len(names) > 0 {
		if code, quit, err := r.machine.Run(once(next), r.call.Out); err != nil || quit {
			r.rewind()
			return code, err
		}
	}
	return 0, nil
}

// rewind leaves what follows a q for the next reader of standard input, if that is a file.
func (r *run) rewind() {
	name, size := r.machine.Unread()
	if file, ok := r.call.In.(io.Seeker); ok && name == "-" {
		file.Seek(-int64(size), io.SeekCurrent)
	}
}

// once gives only the first input of next.
func once(next func() (sed.Input, bool)) func() (sed.Input, bool) {
	done := false
	return func() (sed.Input, bool) {
		if done {
			return sed.Input{}, false
		}
		done = true
		return next()
	}
}

func (r *run) open(name string) *os.File {
	f, err := os.Open(name)
	if err == nil {
		if info, statErr := f.Stat(); statErr == nil && info.IsDir() {
			f.Close()
			err = fmt.Errorf("it is a directory")
		}
	}
	if err != nil {
		r.missed = true
		r.call.Warn(cli.Cannot("read", name, err))
		return nil
	}
	return f
}

// replace edits a file in place. The new content takes its name when it is complete.
func (r *run) replace(name string) (code int, quit bool, err error) {
	if target, err := filepath.EvalSymlinks(name); r.follows && err == nil {
		name = target
	}
	f := r.open(name)
	if f == nil {
		return 0, false, nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, false, cli.Cannot("read", name, err)
	}
	if !info.Mode().IsRegular() {
		return 0, false, fmt.Errorf("cannot edit %s in place: it is not a regular file", name)
	}
	var editErr error // is not about the new file
	err = atomicfile.Stream(name, info.Mode(), func(edited io.Writer) error {
		w := bufio.NewWriterSize(edited, 64<<10)
		code, quit, editErr = r.machine.Run(once(func() (sed.Input, bool) { return sed.Input{Name: name, Reader: f}, true }), w)
		if editErr != nil {
			return editErr
		}
		if err := w.Flush(); err != nil {
			return err
		}
		editErr = r.machine.Flush() // the script may have moved lines to another file
		if editErr == nil && r.backup != "" {
			editErr = keep(f, r.backup)
		}
		return editErr
	})
	return code, quit, cmp.Or(editErr, err)
}

// keep leaves the old content under another name: the suffix behind the file's, or, when
// it has a *, the name in its place.
func keep(f *os.File, suffix string) error {
	name := f.Name()
	dir, base := filepath.Split(name)
	old := base + suffix
	if strings.Contains(suffix, "*") {
		old = strings.ReplaceAll(suffix, "*", base)
	}
	if !strings.Contains(old, "/") {
		old = dir + old
	}
	if filepath.Clean(old) == filepath.Clean(name) {
		return nil
	}
	if err := os.Remove(old); err != nil && !os.IsNotExist(err) {
		return cli.Cannot("replace", old, err)
	}
	if os.Link(name, old) == nil {
		return nil
	}
	return atomicfile.Stream(old, 0o600, func(w io.Writer) error { // a file system without hard links, such as the ESP's
		_, err := io.Copy(w, io.NewSectionReader(f, 0, math.MaxInt64))
		return err
	})
}
