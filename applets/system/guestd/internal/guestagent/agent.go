// Package guestagent answers a hypervisor in the protocol of QEMU's guest agent
// (https://www.qemu.org/docs/master/interop/qemu-ga-ref.html). It reports on the node, freezes
// its file systems for snapshots and shuts it down. It has no command that runs a program,
// reads or writes a file, or changes an account. The applet guestd calls it.
package guestagent

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

// An Agent serves one port. Local returns that of the running node.
type Agent struct {
	root   string // of /proc, /etc and /run
	mounts func() ([]mountinfo.Mount, error)
	run    func(command ...string) error

	mu sync.Mutex // held while a command runs
}

type request struct {
	Execute   string          `json:"execute"`
	Arguments json.RawMessage `json:"arguments"`
	ID        json.RawMessage `json:"id"`
}

type response struct {
	Return json.RawMessage `json:"return,omitempty"`
	Error  *failure        `json:"error,omitempty"`
	ID     json.RawMessage `json:"id,omitempty"`
}

type failure struct {
	Class       string `json:"class"`
	Description string `json:"desc"`
}

func failed(class string, err error) response { return response{Error: &failure{class, err.Error()}} }

// The classes of errors that clients tell apart.
const (
	genericError    = "GenericError"
	commandNotFound = "CommandNotFound"
)

// Serve answers requests until the port fails or ends.
func (a *Agent) Serve(port io.ReadWriter) error {
	input := bufio.NewReader(port)
	for {
		text, err := nextMessage(input)
		var reply []byte
		switch {
		case errors.Is(err, errFraming):
			reply = encode(failed(genericError, err))
		case err != nil:
			return err
		default:
			reply = a.answer(text)
		}
		if len(reply) == 0 {
			continue
		}
		if _, err := port.Write(reply); err != nil {
			return err
		}
	}
}

// answer returns the line to send, or nothing for a command that has no response.
func (a *Agent) answer(text []byte) []byte {
	var r request
	if err := decode(text, &r); err != nil {
		return encode(failed(genericError, err))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	c, reply := a.execute(r)
	reply.ID = r.ID
	switch {
	case reply.Error != nil:
		return encode(reply)
	case c.silent:
		return nil
	case c.delimited:
		return append([]byte{sentinel}, encode(reply)...)
	}
	return encode(reply)
}

func (a *Agent) execute(r request) (command, response) {
	c, found := lists.Find(a.commands(), func(c command) bool { return c.name == r.Execute })
	if !found {
		return command{}, failed(commandNotFound, fmt.Errorf("the command %.64q is not supported by corebox", r.Execute))
	}
	if !c.whileFrozen && a.frozen() {
		return c, failed(commandNotFound, fmt.Errorf("the command %s is disabled while the file systems are frozen", c.name))
	}
	result, err := c.run(r.Arguments)
	if err != nil {
		return c, failed(genericError, err)
	}
	return c, response{Return: result}
}

// decode refuses unknown members, as QEMU does. Absent arguments leave the value alone.
func decode[T any](text []byte, value *T) error {
	if len(text) == 0 {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(value); err != nil {
		return fmt.Errorf("cannot read the request: %w", err)
	}
	return nil
}

func encode(r response) []byte {
	text, _ := json.Marshal(r) // its raw parts were valid JSON when they were read or made
	return append(text, '\n')
}
