package vm_test

import (
	"strings"
	"testing"
)

// engineScript tries what needs cgroup v2, quotas or boxd's unit: a system container with a
// delegated cgroup, a volume with a size, and DNS and an IPv6 port while boxd is stopped. It also
// mounts what the read-only root lacks.
const engineScript = `set -e
box run --rm --memory 64m --annotation io.corebox.system=true web /busybox sh -c '
	cd /sys/fs/cgroup; /busybox mkdir service && echo delegated; /busybox rmdir service
	(echo max >memory.max) 2>/dev/null || echo limited
	/busybox unshare -U /busybox echo nested'
box volume create -o size=20m small >/dev/null
box run --rm --network none -v small:/v web /busybox dd if=/dev/zero of=/v/big bs=1M count=40 2>/dev/null || echo full
box volume rm small >/dev/null
box network create names >/dev/null
box run -d --name db --network names -v "$PWD/gate:/gate" -v /DATA/app:/app -v /etc/timezone:/zone:ro web /busybox sh -c '
	/busybox cp /zone /app
	until [ -e /gate/go ]; do /busybox sleep 0.2; done; until /busybox nslookup db.names >/dev/null; do :; done; echo resolved >/gate/out' >/dev/null
become systemctl stop boxd.path boxd.socket boxd.service
become touch gate/go
timeout 120 sh -c 'until [ -s gate/out ]; do sleep 0.2; done; cat gate/out'
become grep -o UTC /var/toplevel/DATA/app/zone
curl -sf 'http://[::1]:8080'
become systemctl start boxd.socket boxd.path
box rm -f db >/dev/null
box network rm names >/dev/null
`

func (n *node) engine(t *testing.T) {
	t.Helper()
	want := "delegated limited nested full resolved UTC from a container"
	if output, err := n.try(engineScript); err != nil || strings.Join(strings.Fields(output), " ") != want {
		t.Errorf("got %q, %v; want %q", output, err, want)
	}
}
