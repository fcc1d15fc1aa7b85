// Package free is the applet free.
package free

import (
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// Main shows how much memory there is and how much is in use.
func Main(c *cli.Call) error {
	var human, bytes, kib, mib, gib, total bool
	var seconds float64
	count := 0
	o := c.Options("", "free -h\nfree -m -s 5")
	o.Flag(&human, 'h', "human", "human-readable units")
	o.Flag(&bytes, 'b', "bytes", "in bytes")
	o.Flag(&kib, 'k', "kibi", "in KiB (default)")
	o.Flag(&mib, 'm', "mebi", "in MiB")
	o.Flag(&gib, 'g', "gibi", "in GiB")
	o.Flag(&total, 't', "total", "add a line with the totals")
	o.Value(&seconds, 's', "seconds", "N", "repeat every N seconds")
	o.Value(&count, 'c', "count", "N", "exit after N reports")
	if err := o.ParseNone(); err != nil {
		return err
	}
	show := func(n uint64) string { return fmt.Sprint(n >> 10) }
	switch {
	case human:
		show = readable
	case bytes:
		show = func(n uint64) string { return fmt.Sprint(n) }
	case mib:
		show = func(n uint64) string { return fmt.Sprint(n >> 20) }
	case gib:
		show = func(n uint64) string { return fmt.Sprint(n >> 30) }
	}
	for i := 1; ; i++ {
		m, err := proc.Root.Memory()
		if err != nil {
			return err
		}
		print(c, m, total, show)
		if count == 0 && seconds == 0 || i == count {
			return nil
		}
		fmt.Fprintln(c.Out)
		if err := c.Out.Flush(); err != nil {
			return err
		}
		time.Sleep(time.Duration(max(seconds, 0.1) * float64(time.Second)))
	}
}

func print(c *cli.Call, m proc.Memory, total bool, show func(uint64) string) {
	swapUsed := m.SwapTotal - m.SwapFree
	fmt.Fprintf(c.Out, "%20s%12s%12s%12s%12s%12s\n", "total", "used", "free", "shared", "buff/cache", "available")
	fmt.Fprintf(c.Out, "%-8s%12s%12s%12s%12s%12s%12s\n", "Mem:",
		show(m.Total), show(m.Used()), show(m.Free), show(m.Shared), show(m.Buffers+m.Cached), show(m.Available))
	fmt.Fprintf(c.Out, "%-8s%12s%12s%12s\n", "Swap:", show(m.SwapTotal), show(swapUsed), show(m.SwapFree))
	if total {
		fmt.Fprintf(c.Out, "%-8s%12s%12s%12s\n", "Total:",
			show(m.Total+m.SwapTotal), show(m.Used()+swapUsed), show(m.Free+m.SwapFree))
	}
}

// readable fits a number into three digits, or two with a decimal point, as procps does:
// 0B, 652Mi, 1.6Gi, 22Gi.
func readable(n uint64) string {
	if n < 1000 {
		return fmt.Sprintf("%dB", n)
	}
	amount := float64(n)
	for _, unit := range "KMGTPE" {
		amount /= 1024
		if text := fmt.Sprintf("%.1f%ci", amount, unit); len(text) <= 5 && unit != 'K' {
			return text
		}
		if amount < 1000 {
			return fmt.Sprintf("%d%ci", int(amount), unit)
		}
	}
	return fmt.Sprint(n)
}
