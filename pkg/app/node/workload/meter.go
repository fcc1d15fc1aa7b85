package workload

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	sampleInterval = time.Minute
	historyLength  = time.Hour
	// glance is the time between the two readings that give the present use of the CPU.
	glance = 500 * time.Millisecond
)

// A Meter measures the CPU time and the memory of the groups' services, and keeps the last hour in memory.
type Meter struct {
	Node
	mu      sync.Mutex
	history map[serviceID][]project.Usage
}

type serviceID struct{ group, service string }

// A reading has the counters of one container.
type reading struct {
	serviceID
	at          time.Time
	cpu, memory uint64 // in nanoseconds and bytes
}

// Run takes samples until ctx ends. It never starts boxd.
func (m *Meter) Run(ctx context.Context) {
	var before map[string]reading
	for clock.Sleep(ctx, sampleInterval) {
		now := m.read(ctx, project.GroupLabel)
		m.record(usageBetween(before, now), time.Now())
		before = now
	}
}

func (m *Meter) record(latest map[serviceID]project.Usage, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := map[serviceID][]project.Usage{}
	for id, samples := range m.history {
		if first := slices.IndexFunc(samples, func(u project.Usage) bool { return now.Sub(u.Time) < historyLength }); first >= 0 {
			next[id] = samples[first:]
		}
	}
	for id, u := range latest {
		next[id] = append(next[id], u)
	}
	m.history = next
}

// AddUsage completes the vitals of a group's services.
func (m *Meter) AddUsage(ctx context.Context, group string, all []project.Vitals) {
	label := project.GroupLabel + "=" + group
	before := m.read(ctx, label)
	clock.Sleep(ctx, glance)
	usage := usageBetween(before, m.read(ctx, label))
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, v := range all {
		id := serviceID{group, v.Service}
		all[i].Usage, all[i].History = usage[id], slices.Clone(m.history[id])
	}
}

// usageBetween takes readings by the IDs of their containers.
func usageBetween(before, now map[string]reading) map[serviceID]project.Usage {
	all := map[serviceID]project.Usage{}
	for id, r := range now {
		u := all[r.serviceID]
		u.Time = r.at.UTC().Truncate(time.Second)
		u.Memory += r.memory
		if last, known := before[id]; known && r.cpu >= last.cpu { // a restart resets the counter
			u.CPU += 100 * float64(r.cpu-last.cpu) / float64(r.at.Sub(last.at))
		}
		all[r.serviceID] = u
	}
	return all
}

// read leaves out what it cannot read. The node's health reports an engine that fails.
func (m *Meter) read(ctx context.Context, label string) map[string]reading {
	if !boxconn.Runs(m.Root) || len(projectdir.Locals(string(m.Root))) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sampleInterval)
	defer cancel()
	all := map[string]reading{}
	_ = m.withEngine(func(boxd *client.Client) error {
		running, err := boxd.ContainerList(ctx, client.ContainerListOptions{Filters: client.Filters{}.Add("label", label)})
		for _, c := range running.Items {
			if r, err := readCounters(ctx, boxd, c); err == nil {
				all[c.ID] = r
			}
		}
		return err
	})
	return all
}

func readCounters(ctx context.Context, boxd *client.Client, c container.Summary) (reading, error) {
	response, err := boxd.ContainerStats(ctx, c.ID, client.ContainerStatsOptions{})
	if err != nil {
		return reading{}, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	var stats container.StatsResponse
	err = json.NewDecoder(response.Body).Decode(&stats)
	memory := stats.MemoryStats
	return reading{
		serviceID: serviceID{c.Labels[project.GroupLabel], c.Labels[condition.ServiceLabel]}, at: time.Now(),
		cpu: stats.CPUStats.CPUUsage.TotalUsage, memory: memory.Usage - min(memory.Usage, memory.Stats["inactive_file"]),
	}, err
}
