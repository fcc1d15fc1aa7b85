// Package truncate is the applet truncate.
package truncate

import (
	"errors"
	"fmt"
	"math"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Main sets the size of files.
func Main(c *cli.Call) error {
	var noCreate bool
	var text, reference string
	o := c.Options("-s SIZE FILE...", "truncate -s 10G disk.img\ntruncate -s +1M log\ntruncate -s 0 log")
	o.Flag(&noCreate, 'c', "no-create", "do not create files")
	o.Value(&text, 's', "size", "SIZE", "the size, or +SIZE more, -SIZE less, <SIZE at most, >SIZE at least, /SIZE or %SIZE rounded down or up")
	o.Value(&reference, 'r', "reference", "FILE", "the size of FILE, or relative to it")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if text == "" && reference == "" || len(files) == 0 {
		return cli.Usagef("missing size or file; see 'truncate --help'")
	}
	change := func(old int64) (int64, error) { return old, nil }
	if text != "" {
		if change, err = parse(text); err != nil {
			return cli.Usagef("invalid value for -s: %w", err)
		}
	}
	base := int64(-1)
	if reference != "" {
		info, err := os.Stat(reference)
		if err != nil {
			return cli.Cannot("find", reference, err)
		}
		base = info.Size()
	}
	flags := os.O_WRONLY | unix.O_NONBLOCK
	if !noCreate {
		flags |= os.O_CREATE
	}
	for _, name := range files {
		f, err := os.OpenFile(name, flags, 0o666)
		if noCreate && errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			c.Warn(cli.Cannot("open", name, err))
			continue
		}
		if err := resize(f, base, change); err != nil {
			c.Warn(cli.Cannot("truncate", name, err))
		}
		f.Close()
	}
	return nil
}

func resize(f *os.File, base int64, change func(int64) (int64, error)) error {
	if base < 0 {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		base = info.Size()
	}
	length, err := change(base)
	if err != nil {
		return err
	}
	return f.Truncate(length)
}

// parse returns what turns the present size into the one asked for.
func parse(text string) (func(old int64) (int64, error), error) {
	operator := text[0]
	number := text
	switch operator {
	case '+', '-', '<', '>', '/', '%':
		number = text[1:]
	}
	amount, err := size.Parse(number)
	if err != nil {
		return nil, err
	}
	if amount > math.MaxInt64 {
		return nil, fmt.Errorf("%s is too large", text)
	}
	n := int64(amount)
	if n == 0 && (operator == '/' || operator == '%') {
		return nil, errors.New("cannot round to a multiple of 0 bytes")
	}
	return func(old int64) (int64, error) {
		result := n
		switch operator {
		case '+':
			result = old + n
		case '-':
			return max(0, old-n), nil
		case '<':
			result = min(old, n)
		case '>':
			result = max(old, n)
		case '/':
			result = old / n * n
		case '%':
			result = old
			if old%n > 0 {
				result = old - old%n + n
			}
		}
		if result < 0 {
			return 0, unix.EFBIG
		}
		return result, nil
	}, nil
}
