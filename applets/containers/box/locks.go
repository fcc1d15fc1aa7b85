package box

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

// labelForLock marks the containers that a unit of a lock creates, so that the lock's guard can kill them.
func labelForLock(root *cobra.Command) {
	label := quadlet.LockLabel(os.Getenv)
	if label == "" {
		return
	}
	for _, verb := range []string{"run", "create", "container run", "container create"} {
		if command, _, err := root.Find(strings.Fields(verb)); err == nil {
			_ = command.Flags().Set("label", label) // it accepts any KEY=VALUE
		}
	}
}
