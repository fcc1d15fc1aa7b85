package runc

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runc/types"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const defaultInterval = 5 * time.Second

// events prints readings and kills for memory as runc does, until the container is gone.
func events(c *cli.Call, ctx *ucli.Context, id string) error {
	if ctx.Duration("interval") <= 0 {
		return cli.Usagef("invalid interval %v: it must be positive", ctx.Duration("interval"))
	}
	tell := func(e types.Event) error { return errors.Join(json.NewEncoder(c.Out).Encode(e), c.Out.Flush()) }
	used, err := containers(ctx).Stats(id)
	if err != nil {
		return err
	}
	first := types.Event{Type: "stats", ID: id, Data: stats(used)}
	if ctx.Bool("stats") {
		return tell(first)
	}
	killed, err := containers(ctx).NotifyOOM(id)
	if err != nil {
		return err
	}
	tick := time.Tick(ctx.Duration("interval"))
	for err = tell(first); err == nil; {
		select {
		case _, there := <-killed:
			if !there {
				return nil
			}
			err = tell(types.Event{Type: "oom", ID: id})
		case <-tick:
			if used, gone := containers(ctx).Stats(id); gone == nil { // otherwise killed is closed next
				err = tell(types.Event{Type: "stats", ID: id, Data: stats(used)})
			}
		}
	}
	return err
}

func stats(from *cgroups.Stats) *types.Stats {
	cpu, memory := from.CpuStats, from.MemoryStats
	entry := func(m cgroups.MemoryData) types.MemoryEntry {
		return types.MemoryEntry{Limit: m.Limit, Usage: m.Usage, Max: m.MaxUsage, Failcnt: m.Failcnt}
	}
	s := &types.Stats{
		CPU: types.Cpu{
			Usage:      types.CpuUsage{Total: cpu.CpuUsage.TotalUsage, Percpu: cpu.CpuUsage.PercpuUsage, Kernel: cpu.CpuUsage.UsageInKernelmode, User: cpu.CpuUsage.UsageInUsermode},
			Throttling: types.Throttling{Periods: cpu.ThrottlingData.Periods, ThrottledPeriods: cpu.ThrottlingData.ThrottledPeriods, ThrottledTime: cpu.ThrottlingData.ThrottledTime},
			PSI:        cpu.PSI,
		},
		Memory: types.Memory{
			Cache: memory.Cache, Usage: entry(memory.Usage), Swap: entry(memory.SwapUsage), Kernel: entry(memory.KernelUsage),
			KernelTCP: entry(memory.KernelTCPUsage), Raw: memory.Stats, PSI: memory.PSI,
		},
		Pids:    types.Pids{Current: from.PidsStats.Current, Limit: from.PidsStats.Limit},
		Hugetlb: map[string]types.Hugetlb{},
	}
	for _, e := range from.BlkioStats.IoServiceBytesRecursive {
		s.Blkio.IoServiceBytesRecursive = append(s.Blkio.IoServiceBytesRecursive, types.BlkioEntry{Major: e.Major, Minor: e.Minor, Op: e.Op, Value: e.Value})
	}
	for size, h := range from.HugetlbStats {
		s.Hugetlb[size] = types.Hugetlb{Usage: h.Usage, Max: h.MaxUsage, Failcnt: h.Failcnt}
	}
	return s
}
