package cli

import (
	"io"

	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// EachInput calls read with every named file in turn, with In for "-" or when no name
// is given. A file that cannot be opened or read is warned of, and the next one follows.
func (c *Call) EachInput(names []string, read func(name string, r io.Reader) error) error {
	if len(names) == 0 {
		names = []string{"-"}
	}
	for _, name := range names {
		if name == "-" {
			if err := read(name, c.In); err != nil {
				c.Warn(Cannot("read", "standard input", err))
			}
			continue
		}
		f, err := plainfile.Open(name)
		if err != nil {
			c.Warn(Cannot("open", name, err))
			continue
		}
		if err := read(name, f); err != nil {
			c.Warn(Cannot("read", name, err))
		}
		f.Close()
	}
	return nil
}
