package group

import (
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/app/console"
)

// SessionProtocol is what a connection for a Session has to be upgraded to.
const SessionProtocol = console.Protocol

// A Session is a command of `nodectl exec` or `nodectl run`.
type Session struct {
	Command    []string
	Entrypoint []string // of a one-off container; nil keeps the service's
	User       string
	Terminal   bool
	// Release 0.5.0 would ignore these two. It lacks the routes that end in /v2.
	Env []string // NAME=VALUE
	Dir string
}

// Run connects the command to the standard streams of this process, and returns its exit status. It closes conn.
func (s Session) Run(ctx context.Context, conn io.ReadWriteCloser) (status int, err error) {
	return console.Run(ctx, conn, console.Request{Command: s.Command, Entrypoint: s.Entrypoint, User: s.User, Terminal: s.Terminal, Env: s.Env, Dir: s.Dir})
}
