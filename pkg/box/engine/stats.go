package engine

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/cgroups"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// Stats returns what a container has used up to now. One that does not run has used nothing.
func (e *Engine) Stats(c *Container) (*container.StatsResponse, error) {
	r := c.Record()
	s := &container.StatsResponse{ID: r.ID, Name: "/" + r.Name, OSType: "linux", Read: time.Now().UTC()}
	if !r.Running() {
		return s, nil
	}
	used, err := e.runtime.Stats(r.ID)
	if err != nil {
		return nil, err
	}
	cpu := used.CpuStats
	s.CPUStats = container.CPUStats{
		CPUUsage:       container.CPUUsage{TotalUsage: cpu.CpuUsage.TotalUsage, PercpuUsage: cpu.CpuUsage.PercpuUsage, UsageInKernelmode: cpu.CpuUsage.UsageInKernelmode, UsageInUsermode: cpu.CpuUsage.UsageInUsermode},
		SystemUsage:    machineTime(),
		OnlineCPUs:     uint32(runtime.NumCPU()),
		ThrottlingData: container.ThrottlingData{Periods: cpu.ThrottlingData.Periods, ThrottledPeriods: cpu.ThrottlingData.ThrottledPeriods, ThrottledTime: cpu.ThrottlingData.ThrottledTime},
	}
	memory := used.MemoryStats
	s.MemoryStats = container.MemoryStats{Usage: memory.Usage.Usage, MaxUsage: memory.Usage.MaxUsage, Failcnt: memory.Usage.Failcnt, Limit: memory.Usage.Limit, Stats: memory.Stats}
	if machine, err := proc.Dir("/proc").Memory(); err == nil && (s.MemoryStats.Limit == 0 || s.MemoryStats.Limit > machine.Total) {
		s.MemoryStats.Limit = machine.Total
	}
	s.PidsStats = container.PidsStats{Current: used.PidsStats.Current, Limit: used.PidsStats.Limit}
	convert := func(entry cgroups.BlkioStatEntry) container.BlkioStatEntry { return container.BlkioStatEntry(entry) }
	s.BlkioStats.IoServiceBytesRecursive = lists.Map(used.BlkioStats.IoServiceBytesRecursive, convert)
	s.BlkioStats.IoServicedRecursive = lists.Map(used.BlkioStats.IoServicedRecursive, convert)
	if plugged(&r) {
		s.Networks, err = traffic(r.PID)
	}
	return s, err
}

// Processes returns the PIDs of a running container's processes, as the machine sees them.
func (e *Engine) Processes(c *Container) ([]int, error) { return e.runtime.Processes(c.Record().ID) }

// machineTime returns the time in nanoseconds that all processors of the machine have
// counted, idle or not: the first line of /proc/stat, in hundredths of a second.
func machineTime() uint64 {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	first, _, _ := bytes.Cut(text, []byte("\n"))
	var sum uint64
	for i, field := range strings.Fields(string(first)) {
		var ticks uint64
		if _, err := fmt.Sscan(field, &ticks); err == nil && i <= 8 { // guests are in the first fields
			sum += ticks
		}
	}
	return sum * uint64(time.Second/100)
}

// traffic reads what went through the network devices that a process sees.
func traffic(pid int) (map[string]container.NetworkStats, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", pid))
	if err != nil {
		return nil, err
	}
	all := map[string]container.NetworkStats{}
	for line := range strings.Lines(string(text)) {
		name, numbers, ok := strings.Cut(line, ":")
		if name = strings.TrimSpace(name); !ok || name == "lo" {
			continue
		}
		var s container.NetworkStats
		var skip uint64
		if _, err := fmt.Sscan(numbers, &s.RxBytes, &s.RxPackets, &s.RxErrors, &s.RxDropped, &skip, &skip, &skip, &skip, &s.TxBytes, &s.TxPackets, &s.TxErrors, &s.TxDropped); err == nil {
			all[name] = s
		}
	}
	return all, nil
}
