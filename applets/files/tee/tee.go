// Package tee is the applet tee.
package tee

import (
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type output struct {
	name string
	file *os.File
}

// Main copies standard input to standard output and to files, each piece as it comes.
func Main(c *cli.Call) error {
	var appending, ignoreInterrupt, ignorePipe bool
	o := c.Options("[FILE...]", "make 2>&1 | tee build.log\necho 1 | tee /proc/sys/net/ipv4/ip_forward")
	o.Flag(&appending, 'a', "append", "append to the files")
	o.Flag(&ignoreInterrupt, 'i', "ignore-interrupts", "ignore SIGINT")
	o.Flag(&ignorePipe, 'p', "", "continue after a broken pipe")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if ignoreInterrupt {
		signal.Ignore(syscall.SIGINT)
	}
	if ignorePipe {
		signal.Ignore(syscall.SIGPIPE)
	}
	flags := os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	if appending {
		flags = os.O_WRONLY | os.O_CREATE | os.O_APPEND
	}
	outputs := []output{{"standard output", os.Stdout}}
	for _, name := range files {
		f, err := os.OpenFile(name, flags, 0o666)
		if err != nil {
			c.Warn(cli.Cannot("open", name, err))
			continue
		}
		outputs = append(outputs, output{name, f})
	}
	buffer := make([]byte, 64<<10)
	for len(outputs) > 0 {
		n, err := c.In.Read(buffer)
		outputs = write(c, outputs, buffer[:n], ignorePipe)
		if err == io.EOF {
			break
		}
		if err != nil {
			return cli.Cannot("read", "standard input", err)
		}
	}
	for _, out := range outputs {
		if err := out.file.Close(); err != nil {
			c.Warn(cli.Cannot("write", out.name, err))
		}
	}
	return nil
}

// write returns the outputs that could be written to.
func write(c *cli.Call, outputs []output, data []byte, ignorePipe bool) []output {
	var good []output
	for _, out := range outputs {
		_, err := out.file.Write(data)
		switch {
		case err == nil:
			good = append(good, out)
		case !ignorePipe || !errors.Is(err, syscall.EPIPE):
			c.Warn(cli.Cannot("write", out.name, err))
		}
	}
	return good
}
