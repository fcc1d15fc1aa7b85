package idle

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// UnmapProgram takes the program's own pages out of the memory of this process. What is used
// again comes back from the page cache at a touch; the rest was for the start, or for a busy
// time, and the kernel can have it when it needs the room.
//
// By itself it frees nothing that the kernel could not reclaim. It matters before pages are locked.
func UnmapProgram() error {
	maps, err := os.Open("/proc/self/smaps")
	if err != nil {
		return err
	}
	defer maps.Close()
	var from, to uintptr
	var mode string
	var parts [][2]uintptr
	for lines := bufio.NewScanner(maps); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if !strings.HasSuffix(name, ":") { // FROM-TO MODE ... of the next part
			if _, err := fmt.Sscanf(name, "%x-%x", &from, &to); err != nil {
				return err
			}
			mode = value
			continue
		}
		// Pages that were written to are not those of the file any more.
		if name != "Anonymous:" || strings.TrimSpace(value) != "0 kB" || mode[1] == 'w' || !strings.Contains(mode, "/") {
			continue
		}
		parts = append(parts, [2]uintptr{from, to - from})
	}
	maps.Close()
	for _, part := range parts { // last, or reading on would bring pages back
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, part[0], part[1], unix.MADV_DONTNEED); errno != 0 {
			return errno
		}
	}
	return nil
}
