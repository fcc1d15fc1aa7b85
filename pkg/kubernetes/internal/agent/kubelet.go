package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
)

const (
	kubeletDir = "/var/lib/kubelet"
	// dropInDir is named in the image's drop-in for kubelet.service.
	dropInDir = "/run/corebox-kubelet"
)

// BeforeKubelet writes the kubelet's thresholds for this node, and the flag that makes it read them.
// kubeadm gives all nodes one configuration, and their disks differ.
func BeforeKubelet() error {
	if !exists(stateFile) && !exists(begunFile) { // the operator's own kubelet, which may not know the flag
		return os.RemoveAll(dropInDir)
	}
	return prepareKubelet(kubeletDir, dropInDir, func() (manifest.Resources, error) { return measure(kubeletDir) })
}

func prepareKubelet(from, to string, measure func() (manifest.Resources, error)) error {
	// After any failure, the kubelet starts with kubeadm's files alone, and never with stale flags.
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	flags, err := os.ReadFile(from + "/kubeadm-flags.env")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // this kubelet is not kubeadm's
	}
	if err != nil {
		return err
	}
	config, err := os.ReadFile(from + "/config.yaml")
	if err != nil {
		return err
	}
	resources, err := measure()
	if err != nil {
		return fmt.Errorf("cannot measure the node: %w", err)
	}
	dropIn, err := manifest.Thresholds(config, resources)
	if err != nil {
		return fmt.Errorf("cannot fit the thresholds in %s/config.yaml to this node: %w", from, err)
	}
	if err := write(to+"/config.d/50-thresholds.conf", dropIn, 0o644); err != nil {
		return err
	}
	const variable = `KUBELET_KUBEADM_ARGS="`
	if !strings.Contains(string(flags), variable) {
		return fmt.Errorf("cannot find %s in %s/kubeadm-flags.env", variable, from)
	}
	extended := strings.Replace(string(flags), variable, variable+"--config-dir="+to+"/config.d ", 1)
	return write(to+"/flags.env", []byte(extended), 0o644)
}

func measure(nodeDir string) (r manifest.Resources, err error) {
	r.NodeBytes, r.NodeInodes, err = measureDisk(nodeDir)
	if err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dataRoot, err := execute(ctx, nil, "box", "info", "--format", "{{.DockerRootDir}}") // it may be on another disk
	if err != nil {
		return r, err
	}
	r.ImageBytes, r.ImageInodes, err = measureDisk(dataRoot)
	if err != nil {
		return r, err
	}
	r.PIDs = math.MaxUint64
	for _, limit := range []string{"pid_max", "threads-max"} { // the kubelet takes the lower one too
		n, err := strconv.ParseUint(readText("/proc/sys/kernel/"+limit), 10, 64)
		if err != nil {
			return r, fmt.Errorf("cannot read kernel.%s: %w", limit, err)
		}
		r.PIDs = min(r.PIDs, n)
	}
	return r, nil
}

func measureDisk(dir string) (bytes, inodes manifest.Resource, err error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return bytes, inodes, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	bytes.Total, inodes.Total = disk.Blocks*uint64(disk.Bsize), disk.Files
	writable := quota.Unreserved(dir)
	if writable == math.MaxInt64 { // there is no reserve
		return bytes, inodes, nil
	}
	// What the node's own directories have freed since the boot looks free, and is outside the quota.
	free := disk.Bavail * uint64(disk.Bsize)
	hidden := free - min(free, uint64(writable))
	bytes.Reserved, inodes.Reserved = max(hidden, quota.ReserveSize(bytes.Total)), quota.ReserveInodes(inodes.Total)
	return bytes, inodes, nil
}
