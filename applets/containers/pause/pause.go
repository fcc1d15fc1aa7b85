// Package pause is the applet pause, the first process of a pod of Kubernetes.
package pause

import (
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/pause"
)

// Main waits for SIGTERM.
func Main(c *cli.Call) error {
	operands, err := c.Options("", "pause").Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("unexpected operand %q", operands[0])
	}
	pause.Wait()
	return nil
}
