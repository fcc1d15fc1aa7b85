package netx

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Holder is a process that has a socket open.
type Holder struct {
	PID, FD int
	Name    string
}

// Holders returns who holds each socket, by inode. Without root those are one's own.
func Holders() map[uint32][]Holder {
	all := map[uint32][]Holder{}
	processes, _ := filepath.Glob("/proc/[0-9]*/fd")
	for _, dir := range processes {
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(dir)))
		entries, err := os.ReadDir(dir)
		if err != nil {
			continue // ended meanwhile, or somebody else's
		}
		name := ""
		for _, entry := range entries {
			var inode uint32
			target, _ := os.Readlink(filepath.Join(dir, entry.Name()))
			if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err != nil {
				continue
			}
			if name == "" {
				text, _ := os.ReadFile(filepath.Join(filepath.Dir(dir), "comm"))
				name = strings.TrimSpace(string(text))
			}
			fd, _ := strconv.Atoi(entry.Name())
			all[inode] = append(all[inode], Holder{pid, fd, name})
		}
	}
	for _, holders := range all {
		// The newest first, as ss prints them.
		slices.SortFunc(holders, func(a, b Holder) int { return (b.PID-a.PID)<<20 + b.FD - a.FD })
	}
	return all
}
