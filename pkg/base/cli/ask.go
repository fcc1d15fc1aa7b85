package cli

import "fmt"

// Ask puts a question on standard error, as rm -i does, and reads a line of the answer
// and no more. Only what begins with y or Y is yes.
func (c *Call) Ask(format string, args ...any) bool {
	c.Out.Flush()
	fmt.Fprintf(c.Err, "%s: %s? ", c.Name, fmt.Sprintf(format, args...))
	var first byte
	for letter := make([]byte, 1); ; {
		n, err := c.In.Read(letter)
		if n == 1 && letter[0] == '\n' || err != nil {
			return first == 'y' || first == 'Y'
		}
		if n == 1 && first == 0 {
			first = letter[0]
		}
	}
}
