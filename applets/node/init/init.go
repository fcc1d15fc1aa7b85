// Package initramfs is the applet init.
package initramfs

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/boot"
)

// Main boots the machine when the kernel calls it, and otherwise leaves it alone.
func Main(c *cli.Call) error {
	err := boot.Run()
	if _, wrong := c.Options("", "linux /vmlinuz roothash=HASH corebox.dev corebox.break=state").Parse(); wrong != nil {
		return wrong
	}
	return fmt.Errorf("cannot boot: %w; 'reboot' restarts the host", err)
}
