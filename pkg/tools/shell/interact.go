package shell

import (
	"cmp"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"mvdan.cc/sh/v3/syntax"
)

// ErrInterrupted is what a line reader returns for ^C: the command in hand is dropped.
var ErrInterrupted = errors.New("interrupted")

// Interact runs what a person types until they end the shell. read gives one line with
// its newline; more says that the command so far is not complete.
func (sh *Shell) Interact(read func(more bool) (string, error)) {
	for warned := false; ; {
		in := &typed{read: read}
		parser := syntax.NewParser(syntax.Variant(syntax.LangBash))
		for list, err := range parser.InteractiveSeq(&scriptReader{from: in}) {
			if err != nil {
				if in.err == nil {
					sh.syntaxError(err)
				}
				break
			}
			if in.more = parser.Incomplete(); in.more {
				continue
			}
			if sh.typed(list); sh.flow == exiting {
				return
			}
			warned = false
		}
		switch {
		case in.err == ErrInterrupted:
			sh.status = 130
		case in.err != nil && in.more:
			sh.errorf(syntax.Pos{}, "syntax error: unexpected end of file")
			sh.status = 2
		case in.err != nil && !warned && sh.jobs.stopped():
			sh.errorf(syntax.Pos{}, "there are stopped jobs; 'jobs' lists them, and a second exit succeeds")
			warned = true
		case in.err != nil:
			sh.jobs.hangUp()
			return
		}
		sh.flow = onward
	}
}

// typed runs a complete line, after which the shell is ready for the next one whatever
// became of it.
func (sh *Shell) typed(list []*syntax.Stmt) {
	sh.shared.interrupted.Store(false)
	sh.stmts(list)
	if sh.flow != exiting {
		sh.flow = onward
		sh.runTraps() // a ^C that the line ended by is over with it
	}
	if sh.flow != exiting {
		sh.flow, sh.levels, sh.tested, sh.loops = onward, 0, 0, 0
	}
	sh.tellJobs()
}

func (j *jobs) stopped() bool {
	return slices.ContainsFunc(j.list, func(job *job) bool { return job.stopped && !job.ended() })
}

type typed struct {
	read func(more bool) (string, error)
	rest string
	more bool
	err  error
}

func (t *typed) Read(p []byte) (int, error) {
	if t.rest == "" {
		if t.rest, t.err = t.read(t.more); t.err != nil {
			return 0, io.EOF
		}
	}
	n := copy(p, t.rest)
	t.rest = t.rest[n:]
	return n, nil
}

// Prompt returns a prompt variable with bash's escapes replaced.
func (sh *Shell) Prompt(name string) string {
	text := sh.value(name)
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			out.WriteByte(text[i])
			continue
		}
		i++
		out.WriteString(sh.promptEscape(text, &i))
	}
	return out.String()
}

func (sh *Shell) promptEscape(text string, i *int) string {
	host, _ := os.Hostname()
	now := time.Now()
	switch c := text[*i]; c {
	case 'u':
		return sh.user()
	case 'h':
		host, _, _ = strings.Cut(host, ".")
		return host
	case 'H':
		return host
	case 'w', 'W':
		dir := sh.dir
		if home := sh.value("HOME"); home != "" && home != "/" && (dir == home || strings.HasPrefix(dir, home+"/")) {
			dir = "~" + dir[len(home):]
		}
		if c == 'W' && dir != "/" {
			dir = dir[strings.LastIndexByte(dir, '/')+1:]
		}
		return dir
	case '$':
		if os.Geteuid() == 0 {
			return "#"
		}
		return "$"
	case '?':
		return strconv.Itoa(sh.status)
	case 'j':
		return strconv.Itoa(len(sh.jobs.list))
	case 's':
		return "sh"
	case 't':
		return now.Format("15:04:05")
	case 'A':
		return now.Format("15:04")
	case 'd':
		return now.Format("Mon Jan 02")
	case '[', ']':
		return "" // around colours; the line editor measures them by itself
	case '0', '1', '2', '3':
		if s, rest := escape(text[*i-1:]); len(s) == 1 {
			*i = len(text) - len(rest) - 1
			return s
		}
	case 'a', 'e', 'n', 'r', '\\':
		return map[byte]string{'a': "\a", 'e': "\x1b", 'n': "\n", 'r': "\r", '\\': `\`}[c]
	}
	return `\` + text[*i:*i+1]
}

func (sh *Shell) user() string {
	if user := cmp.Or(sh.value("USER"), sh.value("LOGNAME")); user != "" {
		return user
	}
	if os.Geteuid() == 0 {
		return "root"
	}
	return strconv.Itoa(os.Geteuid())
}

// ReadTyped reads a line as the terminal's driver edits it: for terminals that cannot
// move their cursor.
func (sh *Shell) ReadTyped() (string, error) {
	line, ok := sh.readLine('\n', -1, true)
	switch {
	case sh.flow == abandoning:
		sh.write(2, "\n")
		return "", ErrInterrupted
	case !ok && line == "":
		return "", io.EOF
	}
	return line + "\n", nil
}

// HistoryFile is where a person's lines are kept: HISTFILE, or .sh_history at home.
func (sh *Shell) HistoryFile() string {
	if v := sh.vars.get("HISTFILE"); v.Set {
		return v.Str
	}
	if home := sh.value("HOME"); home != "" {
		return home + "/.sh_history"
	}
	return ""
}
