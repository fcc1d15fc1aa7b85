package vm

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
)

// A Console is a machine's serial line. It remembers everything that was printed.
type Console struct {
	in  io.Writer
	log io.Writer

	mu     sync.Mutex
	text   []byte
	read   int           // Expect has looked at everything before
	more   chan struct{} // closed and renewed when text grows or the machine ends
	closed bool
}

func newConsole(log io.Writer) *Console {
	return &Console{log: log, more: make(chan struct{})}
}

// Write takes the machine's output.
func (c *Console) Write(p []byte) (int, error) {
	if c.log != nil {
		c.log.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.text = append(c.text, p...)
	close(c.more)
	c.more = make(chan struct{})
	return len(p), nil
}

func (c *Console) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	close(c.more)
	c.more = make(chan struct{})
}

// Expect waits until the output since the last match holds pattern and returns its
// submatches, the whole match first.
func (c *Console) Expect(ctx context.Context, pattern string) ([]string, error) {
	re := regexp.MustCompile(pattern)
	for {
		c.mu.Lock()
		text, closed, more := c.text[c.read:], c.closed, c.more
		if at := re.FindIndex(text); at != nil {
			match := re.FindStringSubmatch(string(text))
			c.read += at[1]
			c.mu.Unlock()
			return match, nil
		}
		c.mu.Unlock()
		if closed {
			return nil, fmt.Errorf("the VM exited before it printed %q; its last lines were:\n%s", pattern, tail(text))
		}
		select {
		case <-more:
		case <-ctx.Done():
			return nil, fmt.Errorf("the VM has not printed %q: %w; its last lines were:\n%s", pattern, ctx.Err(), tail(text))
		}
	}
}

func tail(text []byte) string {
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-15):], "\n")
}

// Send types text. A line ends with "\r".
func (c *Console) Send(text string) error {
	_, err := io.WriteString(c.in, text)
	return err
}

// String returns everything that was printed since the machine was switched on.
func (c *Console) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.text)
}
