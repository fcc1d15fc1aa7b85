package qemu

import (
	"bufio"
	"context"
	"os/exec"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// BestAccel returns "kvm" if a kernel really runs under KVM on this host, and otherwise "tcg",
// emulation. A nested hypervisor may offer a /dev/kvm in which a kernel dies, so this boots
// the kernel without a disk, up to the point where it misses one.
func BestAccel(ctx context.Context, kernel string) string {
	return For(arch.AMD64).BestAccel(ctx, kernel)
}

// BestAccel is the function of that name for the system's architecture.
func (s System) BestAccel(ctx context.Context, kernel string) string {
	if !s.Native() {
		return "tcg"
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.Program(), append(s.Machine("kvm", 1, 256), "-display", "none", "-monitor", "none", "-nic", "none",
		"-serial", "stdio", "-no-reboot", "-kernel", kernel, "-append", "console="+s.arch.Console()+" panic=-1")...)
	console, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err != nil || cmd.Start() != nil {
		return "tcg"
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // killed
	}()
	for lines := bufio.NewScanner(console); lines.Scan() && !strings.Contains(lines.Text(), "internal error"); {
		if strings.Contains(lines.Text(), "VFS: Unable to mount root") {
			return "kvm"
		}
	}
	return "tcg"
}
