package runtime

import (
	"os"

	_ "github.com/opencontainers/cgroups/devices" // device rules, for cgroup managers
	"github.com/opencontainers/runc/libcontainer"
	_ "github.com/opencontainers/runc/libcontainer/nsenter" // enters namespaces before Go has threads
)

// libcontainer starts the first process of a container as `/proc/self/exe init`, with the
// name that its parent was called by. That process has to stay on its first thread and
// must not reach the table of applets, so this cannot wait for main.
func init() {
	if os.Getenv("_LIBCONTAINER_INITPIPE") != "" {
		punctual()
		libcontainer.Init()
	}
}
