package qemu

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// A Monitor speaks QMP, QEMU's control protocol. QEMU serves one connection at a time.
type Monitor struct {
	mu      sync.Mutex
	conn    net.Conn
	replies *json.Decoder
	reset   bool // QEMU has announced that it exits in place of a reset
}

// A message is an event, or the reply to a command.
type message struct {
	Event  string
	Data   struct{ Reason json.RawMessage }
	Return json.RawMessage
	Error  *struct{ Desc string }
}

// ErrExited means that QEMU exited before its monitor answered.
var ErrExited = errors.New("QEMU has exited")

// Dial waits up to a minute for QEMU to listen on a unix socket, unless exited is closed first.
func Dial(ctx context.Context, socket string, exited <-chan struct{}) (*Monitor, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			return greet(ctx, conn)
		}
		select {
		case <-exited:
			return nil, ErrExited
		case <-ctx.Done():
			return nil, err
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func greet(ctx context.Context, conn net.Conn) (*Monitor, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	m := &Monitor{conn: conn, replies: json.NewDecoder(conn)}
	var greeting json.RawMessage
	err := m.replies.Decode(&greeting)
	if err == nil {
		_, err = m.Execute("qmp_capabilities", nil)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return m, nil
}

// Close disconnects. The VM keeps running.
func (m *Monitor) Close() error { return m.conn.Close() }

// Execute runs a QMP command and returns its result.
func (m *Monitor) Execute(command string, arguments map[string]string) (json.RawMessage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	request := struct {
		Execute   string            `json:"execute"`
		Arguments map[string]string `json:"arguments,omitempty"`
	}{command, arguments}
	if err := json.NewEncoder(m.conn).Encode(request); err != nil {
		return nil, err
	}
	for {
		reply, err := m.receive()
		if err != nil {
			return nil, err
		}
		switch {
		case reply.Error != nil:
			return nil, fmt.Errorf("QEMU refuses %s: %s", command, reply.Error.Desc)
		case reply.Event == "":
			return reply.Return, nil
		}
	}
}

func (m *Monitor) receive() (message, error) {
	var next message
	err := m.replies.Decode(&next)
	if next.Event == "SHUTDOWN" {
		m.reset = bytes.Contains(next.Data.Reason, []byte("-reset"))
	}
	return next, err
}

// ExitedForReset waits until QEMU has exited, and reports whether -no-reboot made it do so.
func (m *Monitor) ExitedForReset() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for {
		if _, err := m.receive(); err != nil {
			return m.reset
		}
	}
}

// Human runs a command of the human monitor and returns what it printed.
func (m *Monitor) Human(line string) (string, error) {
	data, err := m.Execute("human-monitor-command", map[string]string{"command-line": line})
	if err != nil {
		return "", err
	}
	var text string
	err = json.Unmarshal(data, &text)
	return text, err
}
