//go:build full

package vm_test

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/vm"
)

var measureEncryption = flag.Bool("encryption.cost", false, "run TestEncryptionCost, which only measures")

const plainStorePort = 12379

const costConfig = butaneHeader + `boot_device: {luks: {tpm2: true}}
storage:
  disks: [{device: /dev/disk/by-id/coreos-boot-disk, partitions: [{label: plain, size_mib: 600}]}]
  filesystems: [{device: /dev/disk/by-partlabel/plain, format: ext4, path: /srv/plain, with_mount_unit: true}]
`

// TestEncryptionCost prints what unlocking adds to a boot, and how long a commit of kvd takes on an
// encrypted STATE and on a plain partition of the same disk. The two take turns, so that the
// host's load falls on both.
func TestEncryptionCost(t *testing.T) {
	if !*measureEncryption {
		t.Skip("`make bench` runs it")
	}
	config := writeConfig(t, filepath.Join(t.TempDir(), "config"), costConfig)
	n := boot(t, vm.Config{TPM: true, DiskSize: "5G", Args: fwCfg(config), Ports: map[int]int{2379: 0, plainStorePort: 0}})
	n.run(settled)
	n.run(fmt.Sprintf("sudo systemd-run kvd --data-dir /srv/plain/kvd --listen-peer-urls http://127.0.0.1:12380 "+
		"--listen-client-urls http://0.0.0.0:%[1]d --advertise-client-urls http://localhost:%[1]d", plainStorePort))
	n.run(fmt.Sprintf("for i in $(seq 100); do kvctl --endpoints 127.0.0.1:%d put ready 1 && exit; sleep 1; done; false", plainStorePort))
	const rounds = 500
	took := map[int][]time.Duration{}
	for range rounds {
		for _, port := range []int{2379, plainStorePort} {
			took[port] = append(took[port], n.timePut(port))
		}
	}
	for name, port := range map[string]int{"encrypted": 2379, "plain": plainStorePort} {
		slices.Sort(took[port])
		t.Logf("%s: median %v, 90th percentile %v", name, took[port][rounds/2], took[port][rounds*9/10])
	}
	load, _ := os.ReadFile("/proc/loadavg")
	t.Logf("the host's load: %s", load)

	n.powerCycle()
	n.run(settled)
	t.Log(n.run(`sudo dmesg | grep 'erofs.*mounted\|unlocking STATE\|EXT4-fs (dm.*mounted' && systemd-analyze time | head -n 1`))
}

func (n *node) timePut(guestPort int) time.Duration {
	n.t.Helper()
	port, err := n.Port(guestPort)
	if err != nil {
		n.t.Fatal(err)
	}
	start := time.Now()
	response, err := http.Post(fmt.Sprintf("http://127.0.0.1:%d/v3/kv/put", port), "application/json", strings.NewReader(`{"key":"a2V5","value":"dmFsdWU="}`))
	if err != nil {
		n.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %s, %v", response.Status, body, err)
	}
	return time.Since(start)
}
