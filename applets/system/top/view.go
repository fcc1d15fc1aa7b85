package top

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

// A view remembers the last look at the machine: what is shown is what has happened
// since.
type view struct {
	order       string
	commandLine bool
	pids        []string
	uid         *uint32
	message     string // shown once

	names owner.Names
	at    time.Time
	cpu   proc.CPU
	used  map[int]int64 // ticks, by PID
}

func orders() []string { return []string{"%CPU", "%MEM", "PID", "TIME+"} }

func (v *view) check() error {
	if !slices.Contains(orders(), v.order) {
		return fmt.Errorf("cannot sort by %s: use %s", v.order, strings.Join(orders(), ", "))
	}
	for _, pid := range v.pids {
		if _, err := strconv.Atoi(pid); err != nil {
			return fmt.Errorf("invalid PID %q", pid)
		}
	}
	return nil
}

// look begins a new period.
func (v *view) look() error {
	all, err := proc.Root.Processes()
	if err != nil {
		return err
	}
	cpu, err := proc.Root.CPU()
	v.remember(all, cpu)
	return err
}

func (v *view) remember(all []*proc.Process, cpu proc.CPU) {
	v.at, v.cpu, v.used = time.Now(), cpu, map[int]int64{}
	for _, p := range all {
		v.used[p.PID] = p.Time()
	}
}

type line struct {
	*proc.Process
	percent float64 // of one processor, since the last look
}

// picture is all that there is to see; the screen cuts what has no room.
func (v *view) picture() (string, error) {
	all, err := proc.Root.Processes()
	if err != nil {
		return "", err
	}
	cpu, err := proc.Root.CPU()
	if err != nil {
		return "", err
	}
	memory, err := proc.Root.Memory()
	if err != nil {
		return "", err
	}
	up, err := proc.Root.Uptime()
	if err != nil {
		return "", err
	}
	load, err := proc.Root.Load()
	if err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintln(&b, "top -"+proc.UptimeLine(time.Now(), up, load))
	writeTasks(&b, all)
	writeCPU(&b, cpu.Sub(v.cpu))
	writeMemory(&b, memory)
	fmt.Fprintln(&b, v.message)
	v.message = ""
	fmt.Fprintln(&b, v.header())
	ticks := max(1, time.Since(v.at).Seconds()*proc.Ticks)
	var lines []line
	for _, p := range all {
		if v.uid != nil && p.EUID != *v.uid || len(v.pids) > 0 && !slices.Contains(v.pids, strconv.Itoa(p.PID)) {
			continue
		}
		lines = append(lines, line{p, float64(p.Time()-v.used[p.PID]) * 100 / ticks})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return v.compare(b, a) })
	for _, l := range lines {
		fmt.Fprintln(&b, v.row(l, memory.Total))
	}
	v.remember(all, cpu)
	return b.String(), nil
}

func (v *view) compare(a, b line) int {
	switch v.order {
	case "%MEM":
		return cmp.Compare(a.Resident, b.Resident)
	case "PID":
		return cmp.Compare(a.PID, b.PID)
	case "TIME+":
		return cmp.Compare(a.Time(), b.Time())
	}
	return cmp.Compare(a.percent, b.percent)
}

func writeTasks(b *strings.Builder, all []*proc.Process) {
	states := map[byte]int{}
	for _, p := range all {
		states[p.State]++
	}
	stopped := states['T'] + states['t']
	sleeping := len(all) - states['R'] - stopped - states['Z']
	fmt.Fprintf(b, "Tasks: %3d total, %3d running, %3d sleeping, %3d stopped, %3d zombie\n",
		len(all), states['R'], sleeping, stopped, states['Z'])
}

func writeCPU(b *strings.Builder, c proc.CPU) {
	total := max(1, c.Total())
	percent := func(n int64) float64 { return float64(n) * 100 / float64(total) }
	fmt.Fprintf(b, "%%Cpu(s): %4.1f us, %4.1f sy, %4.1f ni, %4.1f id, %4.1f wa, %4.1f hi, %4.1f si, %4.1f st\n",
		percent(c.User), percent(c.System), percent(c.Nice), percent(c.Idle), percent(c.Wait),
		percent(c.Interrupt), percent(c.SoftInterrupt), percent(c.Stolen))
}

func writeMemory(b *strings.Builder, m proc.Memory) {
	mib := func(n uint64) float64 { return float64(n) / (1 << 20) }
	fmt.Fprintf(b, "MiB Mem : %8.1f total, %8.1f free, %8.1f used, %8.1f buff/cache\n",
		mib(m.Total), mib(m.Free), mib(m.Used()), mib(m.Buffers+m.Cached))
	fmt.Fprintf(b, "MiB Swap: %8.1f total, %8.1f free, %8.1f used. %8.1f avail Mem\n",
		mib(m.SwapTotal), mib(m.SwapFree), mib(m.SwapTotal-m.SwapFree), mib(m.Available))
}

func (v *view) header() string {
	return fmt.Sprintf("%*s USER      PR  NI    VIRT    RES    SHR S  %%CPU  %%MEM     TIME+ COMMAND", proc.Root.PIDWidth(), "PID")
}

func (v *view) row(l line, memory uint64) string {
	priority := strconv.Itoa(l.Priority)
	if l.Priority <= -100 {
		priority = "rt"
	}
	user := v.names.User(l.EUID)
	if len(user) > 8 {
		user = user[:7] + "+"
	}
	command := l.Name
	if v.commandLine {
		command = l.Command()
	}
	hundredths := l.Time() * 100 / proc.Ticks
	clock := fmt.Sprintf("%d:%02d.%02d", hundredths/6000, hundredths/100%60, hundredths%100)
	return fmt.Sprintf("%*d %-8s %3s %3d %7s %6s %6s %c %5.1f %5.1f %9s %s", proc.Root.PIDWidth(), l.PID, user, priority, l.Nice,
		kib(l.Virtual, 7), kib(l.Resident, 6), kib(l.Shared, 6), l.State, l.percent,
		float64(l.Resident)*100/float64(max(1, memory)), clock, screen.Printable(command))
}

// kib writes KiB, or with a letter what does not fit.
func kib(bytes int64, width int) string {
	n := float64(bytes >> 10)
	text := strconv.FormatInt(bytes>>10, 10)
	for _, letter := range "mgtp" {
		if len(text) <= width {
			break
		}
		n /= 1024
		text = fmt.Sprintf("%.1f%c", n, letter)
	}
	return text
}
