package scrub

import (
	"os"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// A Suspicion is a file that counts the boots in a row that ended in a crash.
//
// A corrupt block that is read after the boot counter was re-armed would panic the node for
// ever. So after an unfinished scrub, or repeated crashes, the root is scrubbed BEFORE the
// counter is re-armed; if it is corrupt, the counter runs out and the other slot boots.
//
// Write errors are dropped: a full STATE must not keep a node from booting.
type Suspicion string

// Node is the running node's.
const Node Suspicion = "/var/lib/corebox/crashes"

const threshold = 3

func (s Suspicion) count() int {
	text, _ := os.ReadFile(string(s))
	n, _ := strconv.Atoi(string(text))
	return n
}

func (s Suspicion) set(n int) { _ = atomicfile.Write(string(s), []byte(strconv.Itoa(n)), 0o644) }

// Due says whether this boot has to scrub.
func (s Suspicion) Due() bool { return s.count() >= threshold }

// Boot counts this boot as a crash until Clear is called.
func (s Suspicion) Boot() { s.set(s.count() + 1) }

// Clear records an orderly shutdown.
func (s Suspicion) Clear() { _ = os.Remove(string(s)) }

// Run calls scrub. Unless that succeeds, the next boot is Due.
func (s Suspicion) Run(scrub func() (int64, error)) (int64, error) {
	s.set(threshold)
	size, err := scrub()
	if err == nil {
		s.Clear()
	}
	return size, err
}
