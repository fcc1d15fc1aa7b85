package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A Process is one process as it was when it was read. Times are in Ticks.
type Process struct {
	PID, Parent, Group, Session int
	Terminal                    uint64 // device number, 0 for none
	Foreground                  int    // process group that the terminal listens to, or -1
	State                       byte   // R, S, D, Z, T, t, I
	Name                        string // at most 15 bytes, except for kernel threads
	Args                        []string
	Flags                       uint64
	UserTime, SystemTime        int64
	Start                       int64 // after boot
	Priority, Nice              int
	Realtime, Policy            int
	Threads, CPU                int
	MinorFaults, MajorFaults    int64

	Virtual, Resident, Shared int64 // bytes
	Locked                    bool  // has pages locked into memory

	UID, EUID, GID, EGID uint32
}

// Time is what the process has used of the processors.
func (p *Process) Time() int64 { return p.UserTime + p.SystemTime }

// Command is the command line, or the name in brackets for a kernel thread or a process
// that has ended.
func (p *Process) Command() string {
	switch {
	case p.State == 'Z':
		return "[" + p.Name + "] <defunct>"
	case len(p.Args) == 0:
		return "[" + p.Name + "]"
	}
	return strings.Join(p.Args, " ")
}

// Processes returns all processes, sorted by PID.
func (d Dir) Processes() ([]*Process, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	var all []*Process
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		p, err := d.Process(pid)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // it has ended since
		}
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b *Process) int { return a.PID - b.PID })
	return all, nil
}

// Brief reads only the file stat of a process, so the result lacks its PID, owner and arguments.
func (d Dir) Brief(pid int) (*Process, error) {
	stat, err := d.read(strconv.Itoa(pid), "stat")
	if err != nil {
		return nil, err
	}
	return parseStat(stat)
}

// Process reads one process.
func (d Dir) Process(pid int) (*Process, error) {
	p, err := d.Brief(pid)
	if err != nil {
		return nil, err
	}
	id := strconv.Itoa(pid)
	status, err := d.read(id, "status")
	if err != nil {
		return nil, err
	}
	args, err := d.read(id, "cmdline")
	if err != nil {
		return nil, err
	}
	p.PID = pid
	p.addStatus(pairs(status))
	if args = strings.TrimRight(args, "\x00"); args != "" {
		p.Args = strings.Split(args, "\x00")
	}
	return p, nil
}

// parseStat reads /proc/PID/stat. The name stands in parentheses and may hold any byte,
// parentheses too.
func parseStat(text string) (*Process, error) {
	open, end := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	if open < 0 || end < open {
		return nil, fmt.Errorf("cannot read the state of a process: %q", text)
	}
	f := strings.Fields(text[end+1:])
	if len(f) < 39 {
		return nil, fmt.Errorf("cannot read the state of a process: %d fields", len(f))
	}
	// f[0] is field 3 in proc(5).
	n := func(field int) int64 { return number(f[field-3]) }
	return &Process{
		Name: text[open+1 : end], State: f[0][0],
		Parent: int(n(4)), Group: int(n(5)), Session: int(n(6)),
		Terminal: uint64(n(7)), Foreground: int(n(8)), Flags: uint64(n(9)),
		MinorFaults: n(10), MajorFaults: n(12), UserTime: n(14), SystemTime: n(15),
		Priority: int(n(18)), Nice: int(n(19)), Threads: int(n(20)), Start: n(22),
		Virtual: n(23), CPU: int(n(39)), Realtime: int(n(40)), Policy: int(n(41)),
	}, nil
}

func (p *Process) addStatus(status map[string]string) {
	kib := func(name string) int64 { return number(strings.TrimSuffix(status[name], " kB")) << 10 }
	p.Resident = kib("VmRSS")
	p.Shared = kib("RssFile") + kib("RssShmem")
	p.Locked = kib("VmLck") > 0
	if ids := strings.Fields(status["Uid"]); len(ids) >= 2 {
		p.UID, p.EUID = uint32(number(ids[0])), uint32(number(ids[1]))
	}
	if ids := strings.Fields(status["Gid"]); len(ids) >= 2 {
		p.GID, p.EGID = uint32(number(ids[0])), uint32(number(ids[1]))
	}
}

// ControlGroup returns the path of a process in the unified hierarchy, or "".
func (d Dir) ControlGroup(pid int) string {
	text, _ := d.read(strconv.Itoa(pid), "cgroup")
	for line := range strings.Lines(text) {
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			return strings.TrimSpace(path)
		}
	}
	return ""
}

// Waiting returns the kernel function that a process sleeps in, or "".
func (d Dir) Waiting(pid int) string {
	name, _ := d.read(strconv.Itoa(pid), "wchan")
	if name == "0" {
		return ""
	}
	return name
}

// Executable returns the path of the program that a process runs; the error is one of
// package os.
func (d Dir) Executable(pid int) (string, error) {
	return os.Readlink(filepath.Join(string(d), strconv.Itoa(pid), "exe"))
}

// Runs says whether the process runs a program, given by its name or, with a slash, by
// its path. The name is the one it was called by, which tells apart the applets of one
// binary; the kernel cuts its own copy after 15 bytes.
func (p *Process) Runs(program string) bool {
	if len(p.Args) == 0 {
		return p.Name == program
	}
	called := strings.TrimPrefix(p.Args[0], "-")
	if strings.Contains(program, "/") {
		return called == program
	}
	return filepath.Base(called) == program || p.Name == program
}

// Interprets says whether the process is an interpreter that runs a script.
func (p *Process) Interprets(script string) bool {
	return len(p.Args) > 1 && (p.Args[1] == script || filepath.Base(p.Args[1]) == script)
}
