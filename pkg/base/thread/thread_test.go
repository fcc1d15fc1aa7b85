package thread

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestRun gives threads a working directory of their own and looks whether one keeps it.
func TestRun(t *testing.T) {
	away := t.TempDir()
	var all sync.WaitGroup
	for range 200 {
		all.Go(func() {
			failed := errors.New("passed on")
			err := Run(func() error {
				if unix.Gettid() == os.Getpid() {
					return errors.New("this is the first thread")
				}
				return errors.Join(unix.Unshare(unix.CLONE_FS), unix.Chdir(away), failed)
			})
			if !errors.Is(err, failed) || err.Error() != "passed on" {
				t.Error(err)
			}
		})
	}
	all.Wait()
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
		there := ""
		threads, err := filepath.Glob("/proc/self/task/*/cwd")
		if err != nil || len(threads) == 0 {
			t.Fatal(threads, err)
		}
		for _, cwd := range threads {
			if dir, err := os.Readlink(cwd); err == nil && dir == away {
				there += fmt.Sprintln(cwd)
			}
		}
		if there == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("threads are still away:\n%s", there)
		}
	}
}
