// Package thread runs functions that change what only a thread has on Linux: namespaces, root
// folder, working directory.
package thread

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Run calls do in a thread that ends afterwards, so that no other code ever sees what do has
// changed. Goroutines that do starts run elsewhere.
func Run(do func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		if unix.Gettid() == os.Getpid() {
			// But a process's first thread does not end, it would keep everything. While it is
			// locked here, another one does the work.
			defer runtime.UnlockOSThread()
			result <- Run(do)
			return
		}
		result <- do()
	}()
	return <-result
}
