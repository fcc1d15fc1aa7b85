package proc

import (
	"fmt"
	"strings"
	"time"
)

// Memory is /proc/meminfo, in bytes.
type Memory struct {
	Total, Free, Available uint64
	Buffers, Cached        uint64 // Cached includes what the kernel's slabs can give back
	Shared                 uint64
	SwapTotal, SwapFree    uint64
}

// Used is what could not be given to a new program, as free and top show it.
func (m Memory) Used() uint64 { return m.Total - min(m.Available, m.Total) }

// Memory reads how much there is and how much is in use.
func (d Dir) Memory() (Memory, error) {
	text, err := d.read("meminfo")
	if err != nil {
		return Memory{}, err
	}
	values := pairs(text)
	bytes := func(name string) uint64 { return uint64(number(strings.TrimSuffix(values[name], " kB"))) << 10 }
	return Memory{
		Total: bytes("MemTotal"), Free: bytes("MemFree"), Available: bytes("MemAvailable"),
		Buffers: bytes("Buffers"), Cached: bytes("Cached") + bytes("SReclaimable"), Shared: bytes("Shmem"),
		SwapTotal: bytes("SwapTotal"), SwapFree: bytes("SwapFree"),
	}, nil
}

// Load returns the load averages of the last 1, 5 and 15 minutes.
func (d Dir) Load() ([3]float64, error) {
	var load [3]float64
	text, err := d.read("loadavg")
	if err != nil {
		return load, err
	}
	_, err = fmt.Sscan(text, &load[0], &load[1], &load[2])
	return load, err
}

// Uptime returns the time since boot.
func (d Dir) Uptime() (time.Duration, error) {
	text, err := d.read("uptime")
	if err != nil {
		return 0, err
	}
	var seconds float64
	_, err = fmt.Sscan(text, &seconds)
	return time.Duration(seconds * float64(time.Second)), err
}

// CPU is how long all processors together did what, in Ticks since boot.
type CPU struct {
	User, Nice, System, Idle, Wait, Interrupt, SoftInterrupt, Stolen int64
}

// Sub returns what was added since an earlier reading.
func (c CPU) Sub(earlier CPU) CPU {
	return CPU{
		c.User - earlier.User, c.Nice - earlier.Nice, c.System - earlier.System, c.Idle - earlier.Idle,
		c.Wait - earlier.Wait, c.Interrupt - earlier.Interrupt, c.SoftInterrupt - earlier.SoftInterrupt, c.Stolen - earlier.Stolen,
	}
}

// Total is the sum of all.
func (c CPU) Total() int64 {
	return c.User + c.Nice + c.System + c.Idle + c.Wait + c.Interrupt + c.SoftInterrupt + c.Stolen
}

// CPU reads the first line of /proc/stat.
func (d Dir) CPU() (CPU, error) {
	text, err := d.read("stat")
	if err != nil {
		return CPU{}, err
	}
	line, _, _ := strings.Cut(text, "\n")
	f := append(strings.Fields(line), make([]string, 9)...)
	n := func(i int) int64 { return number(f[i]) }
	return CPU{n(1), n(2), n(3), n(4), n(5), n(6), n(7), n(8)}, nil
}

// PIDWidth is how many digits the largest PID can have.
func (d Dir) PIDWidth() int {
	text, _ := d.read("sys", "kernel", "pid_max")
	return max(5, len(fmt.Sprint(number(text)-1)))
}
