package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"
)

// A client is the user's side of a session.
type client struct{ wire wire }

// start has the node run a command. The caller closes conn.
func start(conn io.ReadWriter, r Request) (*client, error) {
	for _, word := range slices.Concat(r.Entrypoint, r.Command, r.Env, []string{r.User, r.Dir, r.Copy.Path, r.Copy.Name}) {
		if !utf8.ValidString(word) { // JSON would replace those bytes, and another command would run
			return nil, errors.New("cannot pass an argument or a variable that is not valid UTF-8; send such data through the standard input")
		}
	}
	c := &client{wire{conn: conn}}
	return c, sendJSON(&c.wire, request, r)
}

// send copies the command's whole input. If that fails, the command does NOT see its end, and the
// caller must hang up: a part of an SQL dump must not pass for all of it.
func (c *client) send(input io.Reader) error {
	for buffer := make([]byte, 32<<10); ; {
		n, err := input.Read(buffer)
		if _, lost := (stream{&c.wire, stdin}).Write(buffer[:n]); lost != nil {
			return nil // wait has the result, or the reason
		}
		if errors.Is(err, io.EOF) {
			_ = c.wire.send(stdin, nil) // likewise
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot read the input: %w", err)
		}
	}
}

// resize passes on a new size of the terminal.
func (c *client) resize(size Size) {
	_ = sendJSON(&c.wire, resize, size) // wait reports a lost connection
}

// wait copies the command's output, and returns its exit status.
func (c *client) wait(output, errorOutput io.Writer) (status int, err error) {
	for {
		k, data, err := c.wire.receive()
		if err != nil {
			return 0, fmt.Errorf("lost the connection before the command's exit status: %w", err)
		}
		switch k {
		case stdout:
			_, err = output.Write(data)
		case stderr:
			_, err = errorOutput.Write(data)
		case result:
			return parseResult(data)
		default:
			err = fmt.Errorf("the node has sent a frame of the unknown kind %q", k)
		}
		if err != nil {
			return 0, err
		}
	}
}

func parseResult(data []byte) (status int, err error) {
	var r Result
	if err := json.Unmarshal(data, &r); err != nil {
		return 0, fmt.Errorf("cannot read the exit status: %w", err)
	}
	if r.Error != "" {
		return 0, errors.New(r.Error)
	}
	return r.Status, nil
}
