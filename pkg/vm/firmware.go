package vm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// firmware returns QEMU's arguments for the node's firmware. SeaBIOS is QEMU's default.
func (n *Node) firmware() ([]string, error) {
	if n.record.Boot.BIOS {
		return nil, n.checkGRUB()
	}
	code, template, machine, err := n.uefi()
	if err != nil {
		return nil, err
	}
	_, err = os.Stat(n.path(varsFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = n.copyVariables(template)
	}
	return append(machine, qemu.Flash(code, varsFile)...), err
}

func (n *Node) copyVariables(template string) error {
	vars, err := os.ReadFile(template)
	if err != nil {
		return err
	}
	return atomicfile.Write(n.path(varsFile), vars, 0o600)
}

// checkGRUB keeps a node from waiting for ever at "No bootable device".
func (n *Node) checkGRUB() error {
	_, err := n.readESP(func(files *fat.FS) ([]byte, error) {
		_, err := files.Stat(grub.ScriptFile)
		return nil, err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot boot %s with --bios: its disk comes from an image that needs UEFI; pass --bios=false", n.Name)
	}
	return err
}
