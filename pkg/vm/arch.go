package vm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// system is the QEMU that runs the node.
func (n *Node) system() qemu.System { return qemu.For(n.record.Arch) }

// adoptArch gives a new node the architecture of the kernel on its disk.
func (n *Node) adoptArch() error {
	kernel, err := n.kernel()
	if err != nil {
		return err
	}
	a, ok := arch.OfEFI(bytes.NewReader(kernel))
	if !ok {
		return errors.New("its kernel is for an unknown architecture")
	}
	n.record.Arch = a
	return nil
}

// checkHost refuses a boot that this host cannot give to a node of that architecture.
func (n *Node) checkHost(boot Boot) error {
	a := cmp.Or(n.record.Arch, arch.AMD64)
	if boot.Accel == "kvm" && !n.system().Native() {
		return fmt.Errorf("cannot run %s with KVM: it is an %s node, and this host is %s; pass --accel auto", n.Name, a, arch.Host())
	}
	if boot.BIOS && !a.HasBIOS() {
		return fmt.Errorf("cannot boot %s with --bios: an %s node needs UEFI; pass --bios=false", n.Name, a)
	}
	return n.system().CheckInstalled()
}
