package shell

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// A file is an open file of the kernel's. The shell's descriptors are its own table of
// them, so that subshells, which are goroutines, have tables that differ.
type file struct {
	fd   int
	refs atomic.Int32
}

func newFile(fd int) *file {
	f := &file{fd: fd}
	f.refs.Store(1)
	return f
}

func (f *file) retain() *file {
	f.refs.Add(1)
	return f
}

func (f *file) release() {
	if f == nil || f.refs.Add(-1) > 0 {
		return
	}
	if f.fd > 2 {
		unix.Close(f.fd)
		return
	}
	// The Go runtime and the rest of the process know 0, 1 and 2 by number.
	if null, err := unix.Open(os.DevNull, unix.O_RDWR|unix.O_CLOEXEC, 0); err == nil {
		unix.Dup3(null, f.fd, unix.O_CLOEXEC)
		unix.Close(null)
	}
}

func retain(files []*file) []*file {
	for _, f := range files {
		if f != nil {
			f.retain()
		}
	}
	return slices.Clone(files)
}

func release(files []*file) {
	for _, f := range files {
		f.release()
	}
}

// inheritedFiles are the descriptors that the caller left open for the shell. Go opens
// its own with close-on-exec.
func inheritedFiles(files []*file) []*file {
	for fd := range files {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil && files[fd] == nil && (fd <= 2 || flags&unix.FD_CLOEXEC == 0) {
			files[fd] = newFile(fd)
			unix.CloseOnExec(fd) // it goes to programs through the table
		}
	}
	return files
}

// setFile puts f at a descriptor and releases what was there. f may be nil.
func (sh *Shell) setFile(fd int, f *file) {
	for fd >= len(sh.files) {
		sh.files = append(sh.files, nil)
	}
	sh.files[fd].release()
	sh.files[fd] = f
}

func (sh *Shell) file(fd int) *file {
	if fd < 0 || fd >= len(sh.files) {
		return nil
	}
	return sh.files[fd]
}

// A savedFile is what a descriptor was before a redirection.
type savedFile struct {
	fd   int
	file *file
}

// redirect applies redirections and returns what they displaced, for restore or keep.
// After an error nothing is left to restore.
func (sh *Shell) redirect(list []*syntax.Redirect) (saved []savedFile, err error) {
	set := func(fd int, f *file) {
		old := sh.file(fd)
		if old != nil {
			old.retain()
		}
		saved = append(saved, savedFile{fd, old})
		sh.setFile(fd, f)
	}
	for _, r := range list {
		if err := sh.redirectOne(r, set); err != nil {
			sh.restore(saved)
			return nil, err
		}
	}
	return saved, nil
}

func (sh *Shell) restore(saved []savedFile) {
	for _, s := range slices.Backward(saved) {
		sh.setFile(s.fd, s.file)
	}
}

// keep makes redirections permanent.
func (sh *Shell) keep(saved []savedFile) {
	for _, s := range saved {
		if s.file != nil && (s.file.fd > 2 || !sh.shared.interactive) { // the line editor needs its terminal
			s.file.release()
		}
	}
}

func (sh *Shell) redirectOne(r *syntax.Redirect, set func(int, *file)) error {
	fd, name := 1, ""
	switch r.Op {
	case syntax.RdrIn, syntax.RdrInOut, syntax.DplIn, syntax.Hdoc, syntax.DashHdoc, syntax.WordHdoc:
		fd = 0
	}
	if r.N != nil {
		if name = strings.Trim(r.N.Value, "{}"); name == r.N.Value {
			name = ""
			var err error
			if fd, err = strconv.Atoi(r.N.Value); err != nil || fd > 1<<10 {
				return fmt.Errorf("cannot redirect %s: it is not a file descriptor", r.N.Value)
			}
		} else if fd = slices.Index(append(sh.files[min(10, len(sh.files)):], nil), nil) + 10; r.Op == syntax.DplOut || r.Op == syntax.DplIn {
			if r.Word.Lit() == "-" { // exec {name}>&- closes the one it names
				fd, err := strconv.ParseUint(sh.value(name), 10, 10)
				if err != nil {
					return fmt.Errorf("cannot close {%s}: it is not a file descriptor", name)
				}
				set(int(fd), nil)
				return nil
			}
		}
	}
	word, err := sh.operand(r)
	if err != nil {
		return err
	}
	op := r.Op
	if op == syntax.DplOut && fd == 1 && strings.Trim(word, "0123456789-") != "" {
		op = syntax.RdrAll // >&file
	}
	f, err := sh.target(op, word)
	if err != nil {
		return err
	}
	if name != "" {
		sh.setFile(fd, f)
		return sh.setString(name, strconv.Itoa(fd))
	}
	set(fd, f)
	switch op {
	case syntax.RdrAll, syntax.AppAll:
		set(2, f.retain())
	case syntax.DplIn, syntax.DplOut:
		number, moves := strings.CutSuffix(word, "-")
		if from, err := strconv.Atoi(number); moves && err == nil && from != fd {
			set(from, nil)
		}
	}
	return nil
}

// operand expands the word or the here-document of a redirection.
func (sh *Shell) operand(r *syntax.Redirect) (string, error) {
	switch {
	case r.Op == syntax.Hdoc || r.Op == syntax.DashHdoc:
		return sh.hereDocument(r)
	case r.Op == syntax.WordHdoc || sh.opts[posix]:
		return sh.text(r.Word, 0)
	}
	fields, err := sh.fields([]*syntax.Word{r.Word})
	if err == nil && len(fields) != 1 {
		err = fmt.Errorf("cannot redirect to %s: it expands to %d words", sourceText(r.Word), len(fields))
	}
	return strings.Join(fields, ""), err
}

// target opens what a redirection leads to.
func (sh *Shell) target(op syntax.RedirOperator, word string) (*file, error) {
	flags := 0
	switch op {
	case syntax.Hdoc, syntax.DashHdoc:
		return memoryFile(word)
	case syntax.WordHdoc:
		return memoryFile(word + "\n")
	case syntax.DplIn, syntax.DplOut:
		if word == "-" {
			return nil, nil
		}
		fd, err := strconv.Atoi(strings.TrimSuffix(word, "-"))
		if f := sh.file(fd); err == nil && f != nil {
			return f.retain(), nil
		}
		return nil, fmt.Errorf("cannot duplicate file descriptor %s: it is not open", word)
	case syntax.RdrIn:
		flags = unix.O_RDONLY
	case syntax.RdrInOut:
		flags = unix.O_RDWR | unix.O_CREAT
	case syntax.AppOut, syntax.AppAll:
		flags = unix.O_WRONLY | unix.O_CREAT | unix.O_APPEND
	case syntax.RdrOut, syntax.RdrAll, syntax.RdrClob:
		flags = unix.O_WRONLY | unix.O_CREAT | unix.O_TRUNC
		if !sh.opts[noclobber] || op == syntax.RdrClob {
			break
		}
		if info, err := os.Stat(sh.path(word)); err != nil {
			flags |= unix.O_EXCL // scripts take locks this way
		} else if info.Mode().IsRegular() {
			return nil, fmt.Errorf("cannot write %s: it exists and set -C is on; '>|' overwrites it", word)
		}
	default:
		return nil, fmt.Errorf("cannot redirect with %s", op)
	}
	return sh.open(word, flags)
}

func (sh *Shell) open(name string, flags int) (*file, error) {
	if fd, ok := standardFile(name); ok && sh.file(fd) != nil {
		return sh.file(fd).retain(), nil
	}
	for {
		fd, err := unix.Open(sh.path(name), flags|unix.O_CLOEXEC, 0o666)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			verb := "open"
			if flags&unix.O_CREAT != 0 {
				verb = "write"
			}
			return nil, fmt.Errorf("cannot %s %s: %w", verb, name, err)
		}
		return newFile(fd), nil
	}
}

// standardFile finds the descriptor that a name like /dev/stderr or /dev/fd/63 means:
// to the kernel these are the process's, not the shell's.
func standardFile(name string) (int, bool) {
	rest, ok := strings.CutPrefix(name, "/dev/")
	if i := slices.Index([]string{"stdin", "stdout", "stderr"}, rest); ok && i >= 0 {
		return i, true
	}
	if rest, ok = strings.CutPrefix(name, "/dev/fd/"); !ok {
		rest, ok = strings.CutPrefix(name, "/proc/self/fd/")
	}
	fd, err := strconv.Atoi(rest)
	return fd, ok && err == nil
}

// memoryFile holds a here-document. It can be read at any speed, and sought in.
func memoryFile(text string) (*file, error) {
	fd, err := unix.MemfdCreate("sh", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("cannot store a here-document: %w", err)
	}
	f := newFile(fd)
	for rest := text; rest != ""; {
		n, err := unix.Write(fd, []byte(rest))
		if err != nil {
			f.release()
			return nil, fmt.Errorf("cannot store a here-document: %w", err)
		}
		rest = rest[n:]
	}
	unix.Seek(fd, 0, 0)
	return f, nil
}

func (sh *Shell) hereDocument(r *syntax.Redirect) (string, error) {
	if r.Hdoc == nil {
		return "", nil
	}
	parts := r.Hdoc.Parts
	if r.Op == syntax.DashHdoc {
		parts = withoutTabs(parts)
	}
	if quoted(r.Word) {
		var text strings.Builder
		for _, part := range parts {
			if lit, ok := part.(*syntax.Lit); ok {
				text.WriteString(lit.Value)
			}
		}
		return rawBytes(text.String()), nil
	}
	return sh.text(wordOf(parts...), inQuotes|inDocument)
}

// withoutTabs drops the tabs that begin the lines of a <<- document's own text.
func withoutTabs(parts []syntax.WordPart) []syntax.WordPart {
	var out []syntax.WordPart
	begins := true
	for _, part := range parts {
		if lit, ok := part.(*syntax.Lit); ok {
			var text strings.Builder
			for line := range strings.Lines(lit.Value) {
				if begins {
					line = strings.TrimLeft(line, "\t")
				}
				text.WriteString(line)
				begins = strings.HasSuffix(line, "\n")
			}
			copied := *lit
			copied.Value = text.String()
			part = &copied
		} else {
			begins = false
		}
		out = append(out, part)
	}
	return out
}

// quoted reports whether any part of a here-document's delimiter is quoted: its text is
// then taken as it stands.
func quoted(word *syntax.Word) bool {
	return slices.ContainsFunc(word.Parts, func(part syntax.WordPart) bool {
		lit, ok := part.(*syntax.Lit)
		return !ok || strings.Contains(lit.Value, `\`)
	})
}

// write prints to one of the shell's descriptors. A reader that is gone ends the shell
// as the signal would end a program.
func (sh *Shell) write(fd int, text string) (err error) {
	if fd == 1 {
		defer func() { sh.writeError = cmp.Or(sh.writeError, err) }()
	}
	f := sh.file(fd)
	if f == nil {
		return unix.EBADF
	}
	for len(text) > 0 {
		n, err := unix.Write(f.fd, []byte(text))
		switch {
		case err == unix.EINTR || err == unix.EAGAIN:
		case err == unix.EPIPE && !sh.traps.ignores("PIPE"):
			sh.status, sh.flow = 128+int(unix.SIGPIPE), exiting
			return err
		case err != nil:
			return err
		default:
			text = text[n:]
		}
	}
	return nil
}

func (sh *Shell) printf(format string, args ...any) { sh.write(1, fmt.Sprintf(format, args...)) }
