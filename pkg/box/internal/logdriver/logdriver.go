// Package logdriver sends a container's output to a syslog or Fluentd server, with the options
// and formats of Docker's log drivers. A container's shim uses it, so logging goes on without
// boxd; package spec calls Check.
package logdriver

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// An Entry is a line of output, or a part of a long one.
type Entry struct {
	Stream string // stdout or stderr
	Line   []byte // with its newline, if it has one
	More   bool   // the line goes on in the stream's next entry
	Time   time.Time
}

// Config describes where a container's entries go.
type Config struct {
	Driver  string // syslog or fluentd
	Options map[string]string
	Tag     string
	Fields  map[string]string // of each Fluentd record
}

// A Sender delivers entries. Send must not be called concurrently.
type Sender struct {
	link    *link
	deliver func(Entry)
	queue   *Queue // nil unless the driver is asynchronous
}

// Check refuses invalid values of a driver's options. It reads no files and sends nothing.
func Check(driver string, options map[string]string) (err error) {
	switch driver {
	case "syslog":
		_, err = parseSyslog(options)
	case "fluentd":
		_, err = parseFluentd(options)
	}
	return err
}

// Open connects to the server, unless the driver is asynchronous.
func Open(c Config) (*Sender, error) {
	open := openSyslog
	if c.Driver == "fluentd" {
		open = openFluentd
	}
	s, err := open(c)
	if err != nil {
		return nil, fmt.Errorf("failed to initialize logging driver %s: %w", c.Driver, err)
	}
	return s, nil
}

// Send blocks until the entry is delivered, queued or given up.
func (s *Sender) Send(e Entry) {
	if s.queue != nil {
		s.queue.Add(e)
		return
	}
	s.deliver(e)
}

// lastEntries is how long a server may delay the exit of a container.
const lastEntries = 5 * time.Second

// Hurry says that the container has exited. From now on nothing is retried, and what is not
// delivered in a few seconds is dropped. It may be called while Send blocks.
func (s *Sender) Hurry() {
	s.link.stopRetries()
	time.AfterFunc(lastEntries, s.link.abort)
}

// Close delivers what is queued. Call it AFTER Hurry and the last Send.
func (s *Sender) Close() {
	if s.queue != nil {
		s.queue.Close()
	}
	s.link.disconnect()
}

// sleep reports whether the time has passed before the context ended.
func sleep(ctx context.Context, d time.Duration) bool {
	return clock.Sleep(ctx, d) && ctx.Err() == nil
}

// A reader parses options, and remembers the first mistake.
type reader struct {
	options map[string]string
	err     error
}

func (r *reader) refuse(name, want string) {
	if r.err == nil {
		r.err = fmt.Errorf("invalid %s %q: use %s", name, r.options[name], want)
	}
}

func option[T any](r *reader, name string, unset T, want string, parse func(string) (T, error)) T {
	if r.options[name] == "" {
		return unset
	}
	value, err := parse(r.options[name])
	if err != nil {
		r.refuse(name, want)
	}
	return value
}

func (r *reader) boolean(name string) bool {
	return option(r, name, false, "true or false", strconv.ParseBool)
}
