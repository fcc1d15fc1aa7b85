//go:build !client

package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// readAroundWhileOpening is scanning for the time of bbolt.Open. That looks at every page of a file
// without a freelist: a snapshot, or any file after a crash. If the file is larger than the page
// cache, fetching them one at a time takes minutes. bbolt does not tell where it has mapped the file
// before it is done, so this asks the kernel. It may fail without harm.
func readAroundWhileOpening(path string) (done func()) {
	opened := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-opened:
				return
			case <-time.After(100 * time.Millisecond):
			}
			if adviseMappings(path, unix.MADV_NORMAL) {
				break
			}
		}
		<-opened
		adviseMappings(path, unix.MADV_RANDOM)
	})
	return func() {
		close(opened)
		watching.Wait()
	}
}

// adviseMappings reports whether this process has mapped the file.
func adviseMappings(path string, advice uintptr) (found bool) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return false
	}
	maps, _ := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(line, " "+path+"\n") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err == nil {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, advice)
			found = true
		}
	}
	return found
}
