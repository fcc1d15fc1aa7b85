package vm

import (
	"context"

	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// BestAccel returns "kvm" when the kernel really runs under KVM here, otherwise "tcg",
// emulation. That /dev/kvm exists says little: nested hypervisors may offer one in which
// a kernel dies, so this boots it, without a disk, up to the point where it misses one.
func BestAccel(ctx context.Context, kernel string) string { return qemu.BestAccel(ctx, kernel) }
