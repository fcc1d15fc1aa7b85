// Package proc reads what the kernel tells in /proc (proc(5)): processes, memory, load
// and times. ps, top, free, uptime, pidof and kill use it. It only reads; a Dir other
// than /proc is a copy, for tests.
package proc

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A Dir is where procfs is mounted.
type Dir string

// Root is the running system's.
const Root Dir = "/proc"

// Ticks is the number of clock ticks in a second, in which the kernel counts the times
// of processes. It is 100 on every architecture that Go runs on (USER_HZ).
const Ticks = 100

func (d Dir) read(name ...string) (string, error) {
	b, err := os.ReadFile(filepath.Join(append([]string{string(d)}, name...)...))
	return string(b), err
}

// number is 0 for what is no number: the kernel writes none such, and a tool that shows
// the rest is worth more than one that fails.
func number(s string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64)
	if err != nil { // a start time or an address can need all 64 bits
		u, _ := strconv.ParseUint(strings.TrimSpace(s), 10, 64)
		return int64(u)
	}
	return n
}

// pairs reads lines like "MemTotal:  24683492 kB".
func pairs(text string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(line, ":"); ok {
			values[name] = strings.TrimSpace(value)
		}
	}
	return values
}
