// Reboot measures for how long a reboot takes a container down: from the command `reboot` until the
// container's first response. It compares corebox with a minimal Debian, one after the other, on the
// same emulated machine. Called by `make bench-reboot`; quote only what a quiet host prints.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"time"
)

const target = 0.5

func main() {
	corebox := flag.String("corebox", "build/bench/corebox.raw", "disk image of corebox; if empty, only Debian is measured")
	debian := flag.String("debian", "", "disk image of Debian; without it, only corebox is measured")
	rounds := flag.Int("n", 3, "number of reboots of each system")
	after := flag.String("after", "", "a command to run on each system after its last reboot")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	systems := []system{{name: "corebox", image: *corebox, user: "core", sudo: "sudo "}, {name: "Debian", image: *debian, user: "root"}}
	systems = slices.DeleteFunc(systems, func(s system) bool { return s.image == "" })
	var medians []cost
	for _, s := range systems {
		costs, err := s.measure(ctx, max(*rounds, 1), *after)
		if err != nil {
			fmt.Fprintf(os.Stderr, "reboot: cannot measure %s: %v\n", s.name, err)
			os.Exit(1)
		}
		medians = append(medians, median(costs))
		fmt.Printf("%-8s median   %v\n", s.name, median(costs))
	}
	if len(medians) == 2 {
		ours, theirs := medians[0], medians[1]
		fmt.Printf("corebox takes %.2f of Debian's time (target: at most %.1f), and %.2f of its CPU time\n",
			ours.elapsed.Seconds()/theirs.elapsed.Seconds(), target, ours.cpu.Seconds()/theirs.cpu.Seconds())
	}
}

// A cost is that of one reboot. The emulator's CPU time depends little on the host's load.
type cost struct{ elapsed, cpu time.Duration }

func (c cost) String() string {
	return fmt.Sprintf("%5.1f s, %5.1f s of QEMU's CPU time", c.elapsed.Seconds(), c.cpu.Seconds())
}

func median(costs []cost) cost {
	var elapsed, cpu []time.Duration
	for _, c := range costs {
		elapsed, cpu = append(elapsed, c.elapsed), append(cpu, c.cpu)
	}
	slices.Sort(elapsed)
	slices.Sort(cpu)
	return cost{elapsed[len(costs)/2], cpu[len(costs)/2]}
}
