//go:build full

package vm_test

import (
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// buildAndCompose builds on the image web with BuildKit, and runs the result with Compose.
const buildAndCompose = `set -e
mkdir shop; cd shop
cat >Dockerfile <<'END'
FROM web
ARG TARGETOS
RUN --mount=type=cache,target=/cache --mount=type=secret,id=word \
    echo $TARGETOS $(/busybox cat /run/secrets/word) $(/busybox cat /proc/self/oom_score_adj /sys/fs/cgroup/memory.max) $(/busybox wget -qO- http://node:8080/) >/built
END
echo 'services: {app: {image: built, command: [/busybox, cat, /built]}}' >compose.yaml
word=hidden docker build -q -t built --secret id=word --memory 64m --add-host node:host-gateway . >/dev/null
docker compose up --no-log-prefix 2>&1
docker compose down 2>&1
docker builder prune -af >/dev/null
`

// TestBuilds runs BuildKit and Compose on a node: under cgroup v2 and systemd, with a read-only root.
func TestBuilds(t *testing.T) {
	t.Parallel()
	n := boot(t, vm.Config{DiskSize: "8G"})
	idle(t, n)
	n.container()
	if got, want := string(n.pipe([]byte(buildAndCompose), "sh")), "linux hidden 0 67108864 from a container"; !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant: %s", got, want)
	}
}
