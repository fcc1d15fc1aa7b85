package workload

import (
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// secretDelay is how long a node that has booted may take to get a secret.
const secretDelay = 9 * time.Second

// awaitedSecret returns a secret without which a unit's pending start cannot go on, or "".
func (n Node) awaitedSecret(u unit) string {
	if !u.hasJob {
		return ""
	}
	for _, required := range u.requires {
		name, isSecret := strings.CutPrefix(strings.TrimSuffix(required, ".service"), "corebox-secret@")
		if !isSecret {
			continue
		}
		if _, err := os.Stat(n.Root.Path(local.SecretsDir + "/" + name)); err != nil {
			return name
		}
	}
	return ""
}
