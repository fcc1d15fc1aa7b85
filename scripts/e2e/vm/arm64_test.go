//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// crossBuild builds build/arm64 once. It leaves the host's binaries alone, which other tests are running.
var crossBuild = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("make", "-C", "../../..", "-o", "build-host", "disk", "ARCH=arm64").CombinedOutput()
})

func needARM64(t *testing.T) {
	t.Helper()
	if output, err := crossBuild(); err != nil {
		t.Fatalf("make disk ARCH=arm64: %v\n%s", err, output)
	}
}

// withoutMkdir runs a container whose seccomp profile denies one system call. Its number on
// arm64 is that of another call on x86-64.
const withoutMkdir = `cd /tmp
echo '{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 18}]}' >profile.json
box run --rm --security-opt seccomp=profile.json -v /usr/bin:/bin:ro app sh -c 'touch /file && echo touched; mkdir /directory || true' 2>&1`

const buildImage = `mkdir /var/tmp/context; cd /var/tmp/context
cp /usr/bin/corebox sh
cat >Dockerfile <<'END'
FROM scratch
ARG TARGETARCH
COPY sh /bin/sh
RUN echo built on $TARGETARCH >/note
END
box build -q -t built . >/dev/null
box image inspect -f '{{.Architecture}}' built
box run --rm --init built sh -c 'read line </note; echo $line'`

// TestARM64 takes an arm64 node through an update by a delta and the fallback from a broken
// release, and then uses what depends on the architecture.
func TestARM64(t *testing.T) {
	t.Parallel()
	needARM64(t)
	l := lab.New(t, "../../..")
	l.Arch = arch.ARM64
	n := l.Demo()
	for _, c := range []struct{ command, want string }{
		{"uname -m; grep ^ARCH /etc/os-release", "^aarch64\nARCHITECTURE=arm64$"},
		{"systemctl --failed --no-legend --plain", "^$"},
		{"systemctl is-active serial-getty@ttyAMA0", "^active$"},
		{"box exec app grep Seccomp: /proc/self/status", `^Seccomp:\s+2$`},
		{"box exec app mkdir /directory", "^$"},
		{withoutMkdir, "(?is)touched.*cross-device link|cross-device link.*touched"},
		{buildImage, "^arm64\nbuilt on arm64$"},
		{"truncate -s 4G /var/tmp/disk; install --disk $(losetup -f -P --show /var/tmp/disk)", "now holds corebox 1.1.0"},
	} {
		output, err := n.Try(nil, c.command)
		if err != nil || !regexp.MustCompile(c.want).MatchString(output) {
			t.Errorf("on the node, %s: want %q, got (%v):\n%s", c.command, c.want, err, output)
		}
	}
}

// mixedConfig needs mkfs.xfs of the tools image, which is dynamically linked.
const mixedConfig = `variant: fcos
version: 1.5.0
boot_device: {layout: aarch64}
storage:
  disks: [{device: /dev/disk/by-id/coreos-boot-disk, partitions: [{label: data, size_mib: 512}]}]
  filesystems: [{device: /dev/disk/by-partlabel/data, format: xfs, path: /srv/data, with_mount_unit: true}]
  files: [{path: /etc/note, contents: {inline: provisioned}}]
`

// TestMixedCluster lets `corebox vm` provision and join an x86-64 node and an arm64 node.
func TestMixedCluster(t *testing.T) {
	t.Parallel()
	needARM64(t)
	v := newVMs(t, filepath.Join(t.TempDir(), "nodes"))
	refused := func(want, verb string, args ...string) {
		t.Helper()
		if output, err := v.try(verb, args...); err == nil || !strings.Contains(output, want) {
			t.Errorf("corebox vm %s %q: want a failure with %q, got (%v):\n%s", verb, args, want, err, output)
		}
	}
	config := writeConfig(t, filepath.Join(t.TempDir(), "node.yaml"), mixedConfig)
	arm := []string{"--offline", "--config", config, "--image", build + "/arm64/corebox.raw"}
	refused("it is an arm64 node, and this host is x86-64", "up", append(arm, "--accel", "kvm")...)
	refused("an arm64 node needs UEFI", "up", append(arm, "--bios")...)
	v.want("node1: ready", "up", arm...)
	v.want("^aarch64\nxfs\nprovisioned$", "ssh", "uname -m; stat -f -c %T /srv/data; cat /etc/note")

	v.want("node2: joined", "up", "--nodes", "2", "--image", build+"/corebox.raw")
	v.want("^x86_64\nOK$", "ssh", "node2", "uname -m; kvctl put /from x86-64")
	v.want("^x86-64\nOK$", "ssh", "node1", "kvctl get /from --print-value-only; kvctl put /from arm64")
	v.want("^arm64$", "ssh", "node2", "kvctl get /from --print-value-only")

	v.want("", "ssh", "node1", `tar -C / -c usr/lib/os-release | box import - app
		box run -d --name app --stop-signal KILL -v /usr/bin:/bin:ro app sleep 1000000`)
	const state = "box inspect -f '{{.State.Status}} {{.State.Pid}}' app"
	running := v.want(`^running \d+$`, "ssh", "node1", state)
	refused("it is for arm64, and this host is amd64", "ssh", "node1", "sudo box migrate app --to node2")
	v.want("^"+running+"$", "ssh", "node1", state)
	v.want("^$", "ssh", "node2", "box ps -aq")
	v.want("", "down")
}
