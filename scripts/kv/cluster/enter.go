package cluster

import "github.com/corebox-os/corebox/pkg/testbed"

// Enter starts this program again, with the same arguments, in a network, a process table and
// mounts of its own, and ends when that ends. In there, it returns. So nothing that the program
// starts or mounts outlives it, and no port is taken.
func Enter() error {
	self, err := testbed.Enter("", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc")
	if err != nil {
		return err
	}
	return self.Shell("mount -t tmpfs tmpfs /run")
}
