// Package yes is the applet yes.
package yes

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints a line until nobody reads it.
func Main(c *cli.Call) error {
	words, err := c.Options("[TEXT...]", "yes | head -n 3").Parse()
	if err != nil {
		return err
	}
	line := "y\n"
	if len(words) > 0 {
		line = strings.Join(words, " ") + "\n"
	}
	for err == nil {
		_, err = c.Out.WriteString(line)
	}
	return cli.Cannot("write", "standard output", err)
}
