//go:build full

package vm_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const sizedProject = `x-corebox: {settle: 0s, timeout: 10m}
services:
  db:
    image: restic:1
    pull_policy: never
    network_mode: none
    command: [busybox, sleep, "9999"]
    stop_signal: SIGKILL
    volumes: [data:/data]
    x-corebox: {backup: {repository: /var/snapshots, password: of-restic, image: "restic:1", trial: off}}
volumes: {data: {driver_opts: {size: 20m}}}
`

// TestRestoreIntoAVolumeWithASize needs the node's kernel for its quotas. Two copies of the data exceed the size.
func TestRestoreIntoAVolumeWithASize(t *testing.T) {
	prefix, err := exec.Command("sh", "../application/testdata/conda.sh", "restic=0.20.0").Output()
	require.NoError(t, err)
	image, err := exec.Command("tar", "-ch", "-C", strings.TrimSpace(string(prefix)), "bin/restic", "-C", "/usr", "bin/busybox", "-C", "/", "--no-recursion", "tmp", "lib64/ld-linux-x86-64.so.2").Output()
	require.NoError(t, err)
	n := booted(t, nil, nil)
	n.pipe(image, "box import - restic:1")
	n.pipe([]byte(sizedProject), "cat >compose.yaml")
	n.run("sudo mkdir /var/snapshots && sudo nodectl init && sudo nodectl group set --yes shop -f compose.yaml")
	const inside = "box exec -w /data shop-db-1 busybox "
	const fill = inside + "dd if=/dev/zero bs=1M count=12 of="
	n.run(inside + "sh -c 'busybox yes $(busybox seq 999) | busybox dd of=saved bs=1M count=12 iflag=fullblock'")
	n.run("sudo nodectl group backup shop && " + inside + "mv saved later")
	for _, step := range []struct{ option, want string }{{"", "saved"}, {"--undo", "later"}} {
		n.run("sudo nodectl group restore --yes shop " + step.option)
		require.Equal(t, step.want, n.run(inside+"ls"))
		output, err := n.try(fill + "more")
		require.Error(t, err)
		require.Regexp(t, "quota exceeded|No space left", output)
		n.run(inside + "rm more " + step.want + " && " + fill + "other")
	}
}
