// Package batch gathers arguments for a command and calls it whenever no more of them
// fit, as xargs and find -exec {} + do.
package batch

import (
	"cmp"
	"fmt"
	"slices"
)

// DefaultBytes is how long a command line becomes. The kernel takes more, but then no
// single argument and no environment may be large.
const DefaultBytes = 128 << 10

// A Batch is a command and the arguments that wait for it.
type Batch struct {
	Command  []string
	MaxArgs  int  // 0: as many as fit
	MaxBytes int  // 0: DefaultBytes
	Exact    bool // never call with fewer arguments than MaxArgs because of MaxBytes
	Run      func(argv []string) error

	args  []string
	bytes int
}

// Add puts one more argument behind the others. An error is Run's, or says that the
// argument is longer than any command line.
func (b *Batch) Add(arg string) error {
	limit := cmp.Or(b.MaxBytes, DefaultBytes)
	if b.bytes == 0 {
		for _, word := range b.Command {
			b.bytes += len(word) + 1
		}
	}
	if b.bytes+len(arg)+1 > limit {
		if len(b.args) == 0 || b.Exact {
			return fmt.Errorf("an argument of %d bytes does not fit on a command line of %d", len(arg), limit)
		}
		if err := b.Flush(); err != nil {
			return err
		}
		return b.Add(arg)
	}
	b.args = append(b.args, arg)
	b.bytes += len(arg) + 1
	if len(b.args) == b.MaxArgs {
		return b.Flush()
	}
	return nil
}

// Flush calls the command with the arguments that wait, if there are any.
func (b *Batch) Flush() error {
	if len(b.args) == 0 {
		return nil
	}
	argv := slices.Concat(b.Command, b.args)
	b.args, b.bytes = b.args[:0], 0
	return b.Run(argv)
}
