package cri

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// namespaceDir is where containerd mounts the network namespaces of pods. Multus, Istio and Cilium see
// only this directory of the host's, and Istio depends on its spelling.
const namespaceDir = "/var/run/netns"

// naming orders the changes to namespaceDir.
var naming sync.Mutex

func namedNamespace(id string) string { return filepath.Join(namespaceDir, "cni-"+id) }

func isNamespace(path string) bool {
	var mount unix.Statfs_t
	return unix.Statfs(path, &mount) == nil && mount.Type == unix.NSFS_MAGIC
}

// nameNamespace mounts the namespace of an attached pod in namespaceDir too. It does nothing if the
// namespace is gone, or if Unplug has finished with it.
func nameNamespace(id, namespace string) error {
	naming.Lock()
	defer naming.Unlock()
	named := namedNamespace(id)
	_, detached := os.Stat(begun(namespace))
	if detached != nil || !isNamespace(namespace) || isNamespace(named) {
		return nil
	}
	if err := os.MkdirAll(namespaceDir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(named, nil, 0o444); err != nil {
		return err
	}
	if err := unix.Mount(namespace, named, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("cannot mount the pod's network namespace at %s: %w", named, err)
	}
	return nil
}

// unnameNamespace undoes nameNamespace. Call it AFTER removing the file begun, or the name may return.
func unnameNamespace(id string) error {
	naming.Lock()
	defer naming.Unlock()
	named := namedNamespace(id)
	if isNamespace(named) {
		if err := unix.Unmount(named, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("cannot unmount %s: %w", named, err)
		}
	}
	if err := os.Remove(named); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
