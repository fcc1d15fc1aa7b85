// Package pause is the applet pause, the first process of a pod of Kubernetes.
package pause

import (
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/pause"
)

// Main waits for SIGTERM.
func Main(c *cli.Call) error {
	if err := c.Options("", "pause").ParseNone(); err != nil {
		return err
	}
	pause.Wait()
	return nil
}
