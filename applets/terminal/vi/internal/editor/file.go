package editor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// open reads a file. One that is not there yet is empty.
func (e *Editor) open(name string) {
	text, readOnly, err := e.files.Read(name)
	e.name, e.readOnly, e.existed = name, readOnly, err == nil
	e.message = name + ": " + lines(strings.Count(text, "\n"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		e.message = name + ": a new file"
	case err != nil:
		// Nothing of it is shown, so nothing of it may be overwritten by :w.
		e.message = err.Error()
		e.name = ""
	case readOnly:
		e.message += ", read-only"
	}
	text, ended := strings.CutSuffix(text, "\n")
	e.unended = !ended && text != ""
	e.buffer = buffer{lines: newLines(split(text))}
	e.top, e.skip, e.want = 0, 0, 0
}

func (e *Editor) all() string {
	text := strings.Join(e.lines.copyOf(0, e.lines.count()), "\n")
	if e.unended || text == "" && e.lines.count() == 1 {
		return text
	}
	return text + "\n"
}

func (e *Editor) write(name string, force bool, r lineRange) error {
	text := e.all()
	own := name == "" || name == e.name
	if r.given {
		text = strings.Join(e.lines.copyOf(r.first, r.last+1), "\n") + "\n"
	}
	switch {
	case name == "" && e.name == "":
		return errors.New("cannot write: no file name; use :w NAME")
	case own && e.readOnly && !force:
		return fmt.Errorf("cannot write %s: it is read-only; :w! overrides", e.name)
	case own:
		name = e.name
	}
	if err := e.files.Write(name, text, force || own && e.existed); err != nil {
		return err
	}
	e.message = fmt.Sprintf("%s: %s written", name, lines(strings.Count(text, "\n")))
	if e.name == "" {
		e.name, own = name, true
	}
	if own && !r.given {
		e.existed = true
		e.markSaved()
	}
	return nil
}

var errChanged = errors.New("unsaved changes: :w writes them, ! discards them")

func (e *Editor) leave(force bool) error {
	if e.changed() && !force {
		return errChanged
	}
	e.finished = true
	return nil
}

func (e *Editor) edit(name string, force bool) error {
	if e.changed() && !force {
		return errChanged
	}
	name = cmp.Or(name, e.name)
	if name == "" {
		return errors.New("no file name to edit")
	}
	e.open(name)
	return nil
}

func (e *Editor) other(i int, force bool) error {
	if i < 0 || i >= len(e.names) {
		return errors.New("no more files")
	}
	if err := e.edit(e.names[i], force); err != nil {
		return err
	}
	e.current = i
	return nil
}

func (e *Editor) readInto(name string, r lineRange) error {
	if name == "" {
		return errors.New("no file name to read")
	}
	content, _, err := e.files.Read(name)
	if err != nil {
		return err
	}
	if content == "" {
		return nil
	}
	e.begin()
	text := split(strings.TrimSuffix(content, "\n"))
	e.replace(r.last+1, 0, text...)
	e.row, e.col = r.last+1, 0
	e.message = name + ": " + lines(len(text))
	return nil
}

func lines(n int) string {
	if n == 1 {
		return "1 line"
	}
	return fmt.Sprintf("%d lines", n)
}
