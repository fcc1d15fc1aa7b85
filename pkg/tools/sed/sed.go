// Package sed reads and runs the scripts of the stream editor: all of POSIX, and of GNU
// what scripts use: first~step, addr,+n, 0,/re/, the flags I and M, \U \L \E, F, Q, R, W, z.
// Files besides the input are opened through a Host, so that a script can be run on
// anything. The applet sed finds the files and edits them in place.
package sed

import (
	"bufio"
	"io"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// Options say how a script is read and run.
type Options struct {
	Extended bool // patterns are extended regular expressions
	Quiet    bool // print only what the script prints
	End      byte // ends a line: '\n', or 0 for lists of file names
	Width    int  // where the command l breaks lines; 1 or less is never
}

// A Script is a parsed script.
type Script struct {
	options  Options
	commands []command // as they stand; a block is a jump over it
	quiet    bool      // the first line is #n
}

// A Host opens the files that a script names.
type Host struct {
	Stdout *bufio.Writer                             // the file /dev/stdout
	Open   func(name string) (io.ReadCloser, error)  // for r and R
	Create func(name string) (io.WriteCloser, error) // for w and W
}

type command struct {
	from, to *address // nil where there is none
	not      bool
	name     byte
	text     string // of a, c and i; the file of r, R, w and W; the label of b, t and T
	number   int    // the exit code of q and Q; the width of l; -1 when there is none
	target   int    // of b, t and T; where the block of { ends
	sub      *substitution
	letters  map[rune]rune // of y
}

type address struct {
	kind addressKind
	line int
	step int
	re   *posixre.Regexp // nil is the last one used
}

type addressKind int

const (
	atLine  addressKind = iota
	atStep              // first~step
	atLast              // $
	atMatch             // /re/
	atPlus              // ,+n
	atRound             // ,~n
)

type substitution struct {
	re     *posixre.Regexp // nil is the last one used
	with   []piece
	first  int // the match to replace
	all    bool
	print  int // how often to print the result
	file   string
	groups int // the highest group in with
}

// A piece of a replacement is a text, a group, or a change of case.
type piece struct {
	text  string
	group int  // -1 for none
	turn  byte // one of U L u l E, or 0
}
