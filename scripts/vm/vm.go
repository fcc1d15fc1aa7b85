// Package vm boots a corebox image in QEMU: for the tests of the image and
// for benchmarks. A machine here is one virtual machine with UEFI or a BIOS, a disk that
// keeps its changes in an overlay, a serial console and a user-mode network.
package vm

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// Config says what machine to make. Only Image and Dir are required.
type Config struct {
	Image string // raw disk image; never written to
	Dir   string // for the overlay, the firmware's variables and the sockets

	Arch     arch.Arch         // of the image; x86-64 when empty
	Kernel   string            // booted without firmware and boot loader, with Initrd and Cmdline
	Initrd   string            // its initramfs
	DiskSize string            // grows the disk, in qemu-img's form: "4G"
	Memory   int               // MiB; 1024 when zero
	Cmdline  string            // added to the kernel's command line
	Secrets  map[string]string // systemd credentials, by name
	Accel    string            // "tcg" when empty; see qemu.System.BestAccel
	SSHPort  int               // on 127.0.0.1; a free one when zero, see Port
	Ports    map[int]int       // more TCP ports of the guest, and where they are on 127.0.0.1; 0 is a free one
	Args     []string          // further arguments for QEMU
	Log      io.Writer         // gets the console's output as it comes

	// Servers maps a TCP port of HostAddress, as the guest dials it, to a port on the host's
	// 127.0.0.1. Any number of connections may be made, also from a restricted guest.
	Servers map[int]int
	// Restrict cuts the guest off from everything but Servers and the forwarded ports; DHCP
	// then offers no router and no DNS server. New always restricts, Attend only when asked.
	Restrict bool
	// Unplugged leaves the disk out until PlugDisk. It needs Kernel.
	Unplugged bool

	DiskDevice string // QEMU's device for the disk; "virtio-blk-pci" when empty
	NICModel   string // "virtio-net-pci" when empty
	Controller string // the device that DiskDevice hangs on, if the machine type lacks it
	TPM        bool   // an emulated TPM 2.0, whose state is in Dir/tpm
	BIOS       bool   // SeaBIOS instead of UEFI
	SecureBoot bool   // UEFI that enrolls the keys of a signed image, and then enforces them
	// SerialPort is the number of the port that Console is on, or NoSerialPort.
	SerialPort int
	// Address is the guest's static address, which forwarded ports lead to; DHCP's when empty.
	Address string
	// Lease is the address that DHCP offers, in 10.0.2.0/24; 10.0.2.15 when empty.
	Lease string
	// Metadata is the port on 127.0.0.1 of a mock of a cloud's metadata service. The guest's
	// network is then 169.0.0.0/8, so that QEMU itself answers at the service's address.
	Metadata int
	// Network has QEMU's arguments for a network in place of the user-mode one, and of its ports.
	Network []string
}

// NoSerialPort leaves the serial ports out. Console then has only the messages of QEMU.
const NoSerialPort = -1

// A Machine is a virtual machine that was started at least once.
type Machine struct {
	Console *Console
	Disk    string     // the overlay
	mu      sync.Mutex // guards config once the machine runs
	config  Config
	vars    string
	process atomic.Pointer[process]
	spent   atomic.Int64       // nanoseconds of CPU time, of the processes that have exited
	cut     context.CancelFunc // kills the process and its successors
	ended   chan struct{}      // closed when the machine is off
	err     error              // of the last process; valid after ended
}

// New prepares the disk and the firmware of a machine, and starts it on a restricted network.
func New(ctx context.Context, config Config) (*Machine, error) {
	config.Restrict = true
	m, err := prepare(ctx, config)
	if err != nil {
		return nil, err
	}
	return m, m.Start(ctx)
}

func prepare(ctx context.Context, config Config) (*Machine, error) {
	m := &Machine{config: config, Disk: filepath.Join(config.Dir, "disk.qcow2"), vars: filepath.Join(config.Dir, "vars.fd")}
	if _, err := exec.LookPath("socat"); err != nil && len(config.Servers) > 0 {
		return nil, fmt.Errorf("cannot forward the guest's connections: install the package socat: %w", err)
	}
	image, err := filepath.Abs(config.Image)
	if err != nil {
		return nil, err
	}
	create := []string{"create", "-q", "-f", "qcow2", "-F", "raw", "-b", image, m.Disk}
	if config.DiskSize != "" {
		create = append(create, config.DiskSize)
	}
	if output, err := exec.CommandContext(ctx, "qemu-img", create...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("cannot create an overlay disk for %s: %w: %s", config.Image, err, bytes.TrimSpace(output))
	}
	_, vars, err := config.firmware()
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(vars)
	if err != nil {
		return nil, fmt.Errorf("cannot read the UEFI variable store: %w", err)
	}
	if err := os.WriteFile(m.vars, data, 0o600); err != nil {
		return nil, fmt.Errorf("cannot copy the UEFI variable store: %w", err)
	}
	return m, nil
}

// Args returns the arguments of QEMU for a machine, but for its console.
func (m *Machine) args() []string {
	c := m.config
	disk := cmp.Or(c.DiskDevice, "virtio-blk-pci") + ",drive=disk,bootindex=1"
	if c.Unplugged {
		disk = "virtio-scsi-pci"
	}
	args := qemu.For(c.Arch).Machine(c.Accel, 1, cmp.Or(c.Memory, 1024))
	if c.Controller != "" {
		args = append(args, "-device", c.Controller)
	}
	args = append(args,
		"-drive", "if=none,id=disk,format=qcow2,discard=unmap,file="+m.Disk,
		"-device", disk,
		"-device", "virtio-rng-pci",
		"-qmp", "unix:"+m.socket()+",server=on,wait=off",
	)
	args = append(args, c.network()...)
	if c.Kernel != "" {
		args = append(args, "-kernel", c.Kernel, "-initrd", c.Initrd, "-append", c.Cmdline)
	} else if !c.BIOS {
		code, _, _ := c.firmware() // New has found it
		args = append(args, qemu.Flash(code, m.vars)...)
	}
	if c.SecureBoot {
		args = append(args, qemu.SecureMachine()...)
	}
	for name, secret := range c.Secrets {
		args = append(args, qemu.Credential(name, secret)...)
	}
	if c.Cmdline != "" && c.Kernel == "" { // GRUB reads only the last of these strings
		args = append(args, "-smbios", "type=11,value=io.systemd.stub.kernel-cmdline-extra="+strings.ReplaceAll(c.Cmdline, ",", ",,"))
	}
	return append(args, c.Args...)
}

func (m *Machine) socket() string { return filepath.Join(m.config.Dir, "qmp.sock") }

// Reset presses the reset button.
func (m *Machine) Reset() error {
	_, err := m.human("system_reset")
	return err
}

// PlugDisk attaches the disk of a machine that was started Unplugged, as a SCSI disk.
func (m *Machine) PlugDisk() error {
	return m.order("hot-plug the disk", "device_add scsi-hd,drive=disk")
}

// FailDisk makes every read and write of the disk fail, until the next boot.
func (m *Machine) FailDisk() error {
	return m.order("make the disk fail", "drive_del disk")
}

// Wait waits until the machine has switched itself off.
func (m *Machine) Wait(ctx context.Context) error {
	select {
	case <-m.ended:
		return m.err
	case <-ctx.Done():
		return fmt.Errorf("the VM has not powered off: %w", ctx.Err())
	}
}

// Running says whether the machine is on.
func (m *Machine) Running() bool {
	select {
	case <-m.ended:
		return false
	default:
		return true
	}
}

// Screenshot writes what the VGA console shows to path, as PNG.
func (m *Machine) Screenshot(path string) error {
	_, err := m.process.Load().qmp.Execute("screendump", map[string]string{"filename": path, "format": "png"})
	return err
}

// started gives a guest under emulation on a busy host the time it needs: a boot takes 12
// seconds on an idle one.
const started = 20 * time.Minute

// Boot waits until the node on the console is up and healthy.
func (m *Machine) Boot(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, started)
	defer cancel()
	_, err := m.Console.Expect(ctx, `Finished .*corebox-bless\.service`)
	return err
}

// ResizeDrive enlarges a drive of the running machine.
func (m *Machine) ResizeDrive(id string, mebibytes int) error {
	_, err := m.human(fmt.Sprintf("block_resize %s %dM", id, mebibytes))
	return err
}
