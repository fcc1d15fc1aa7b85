// Command demo is `make demo-update`: a node in QEMU updates itself, and then falls back from
// a broken release.
package main

import (
	"github.com/corebox-os/corebox/pkg/vm/qemu"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

func main() {
	t := lab.NewTerminal("demo-update")
	l := lab.New(t, ".")
	l.Accel = qemu.For(l.Arch).BestAccel(t.Context(), "build/vmlinuz")
	t.Logf("The node boots four times (%s); its console is in build/logs/%s.log.", l.Accel, t.Name())
	l.Demo()
	t.Exit(0)
}
