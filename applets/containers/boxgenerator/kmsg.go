package boxgenerator

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// logToKernel copies c's messages to the kernel's log, from which the journal reads them.
// systemd discards the standard error of its generators.
func logToKernel(c *cli.Call) (stop func()) {
	file, err := os.OpenFile("/dev/kmsg", os.O_WRONLY, 0)
	if err != nil {
		return func() {}
	}
	before := c.Err
	c.Err = io.MultiWriter(kernelLog{file, c.Name + ": "}, before)
	return func() {
		c.Err = before
		_ = file.Close()
	}
}

// A kernelLog writes one record for each line.
type kernelLog struct {
	file   *os.File
	prefix string
}

func (k kernelLog) Write(text []byte) (int, error) {
	const daemonWarning = 3<<3 | 4 // facility and level, as in syslog(3)
	for line := range bytes.Lines(text) {
		line = bytes.TrimPrefix(bytes.TrimSpace(line), []byte(k.prefix))
		const longest = 900 // the kernel refuses records of about 1 KiB
		_, _ = fmt.Fprintf(k.file, "<%d>%s%s\n", daemonWarning, k.prefix, line[:min(len(line), longest)])
	}
	return len(text), nil
}
