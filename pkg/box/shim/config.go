package shim

import (
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// A Config says what a shim starts and where its output goes.
type Config struct {
	// The process is the first of the container ID, whose bundle the shim's folder is; with Saved
	// it is restored, and with Exec it is one more in that container.
	Runtime runtime.Runtime
	ID      string
	Saved   *runtime.Images
	Exec    *specs.Process

	Terminal      bool
	Loose         bool // the process has the terminal open, and does not control it: an init leaves that to others
	Columns, Rows uint16
	Stdin         bool // keep a standard input; otherwise it is empty
	StdinOnce     bool // it ends when the first client goes
	Log           string
	LogPlain      bool   // in Kubernetes' format, not Docker's
	LogSize       int64  // bytes until the log is put aside; 0 for never
	LogFiles      int    // how many are kept, with the current one
	Journal       string // systemd's log gets each line, too, with these fields: NAME=VALUE, a line each

	Logging *Logging // nil for nothing more
}

// Names of the files in a shim's folder.
const (
	consoleSocket = "console"
	AttachSocket  = "attach"
	exitFile      = "exit"
	messagesFile  = "log" // the shim's own standard error
)

// launch makes the process.
func (c *Config) launch(l runtime.Launch) (runtime.Process, error) {
	switch {
	case c.Exec != nil:
		return c.Runtime.Exec(c.ID, c.Exec, l)
	case c.Saved != nil:
		return c.Runtime.Restore(c.ID, l, *c.Saved)
	}
	return c.Runtime.Create(c.ID, l)
}
