package box

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/commandline"
)

// podmanFailed is podman's exit code for an error of its own. Scripts take 1 for an answer, as
// from 'podman container exists'.
const podmanFailed = 125

// refuseForPodman names what box lacks of a command line, if it was called as podman.
func refuseForPodman(c *cli.Call) error {
	if c.Name != "podman" {
		return nil
	}
	if _, err := commandline.Parse(c.Name, c.Args); err != nil {
		_, _ = fmt.Fprintf(c.Err, "podman: %v\nOn corebox, podman is another name of box; 'podman --help' lists its commands.\n", err)
		return cli.Exit(podmanFailed)
	}
	return nil
}
