package agent

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A daemon that has nothing to do rests: it exits, and systemd starts it again for a client, a change of
// its settings, or a timer. See docs/adr/0162-idle-node.md.

// ErrResting is returned by Run when the daemon has nothing to do for a while.
var ErrResting = errors.New("the updater has nothing to do")

const (
	// linger is how long the daemon waits for a further request.
	linger = 5 * time.Second
	// memorySuffix makes the name of the file for a memory out of the socket's.
	memorySuffix = ".memory"
)

// A memory is what a resting daemon leaves for the next, so that a request causes no check. It lasts until a reboot.
type memory struct {
	Settings  string            `json:"settings"` // their hash
	Platform  manifest.Platform `json:"platform"`
	Manifest  manifest.Manifest `json:"manifest"`
	CheckedAt time.Time         `json:"checkedAt"`
	NextCheck time.Time         `json:"nextCheck"`
	Granted   string            `json:"granted"`
	Held      string            `json:"held"`
	Failures  uint64            `json:"failures"`
}

// mayRest takes the step that waits, after its status was published.
func (a *agent) mayRest(wait plan.Step) bool {
	status, _, _ := a.board.read()
	r := a.record
	hasBusiness := r.Update != nil || r.Claim != nil || r.Resume != nil || r.Drained || len(r.Owed)+len(r.Outbox) > 0
	wouldForget := status.Error != "" || a.source.declined != nil
	// The health gate expects the unit to be active.
	isBootOver := !a.onTrial() && Extensions{Root: a.Root}.exists("run/corebox/blessed")
	if a.Listener == nil || a.config.MetricsListen != "" || hasBusiness || wouldForget || !isBootOver {
		return false
	}
	for _, t := range []time.Time{wait.Until, status.NextCheck} {
		if left := time.Until(t); !t.IsZero() && left < control.LongestRest {
			return false
		}
	}
	return true
}

// beginRest reports whether the daemon may exit NOW. Otherwise it leaves no files of a rest behind.
func (a *agent) beginRest(ctx context.Context) bool {
	isQuiet := func() bool { return a.activity.untilQuiet() <= 0 && len(a.commands) == 0 }
	if !isQuiet() || !a.Host.WakesUpdater(ctx) {
		return false
	}
	err := a.remember()
	if err != nil || !isQuiet() { // a request may have come meanwhile
		forget(a.Socket)
		return false
	}
	return true
}

func (a *agent) settingsHash() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", a.config)))
}

// remember writes the memory, and the status for clients that do not want to start the daemon.
func (a *agent) remember() error {
	m := memory{
		Settings: a.settingsHash(), Platform: a.platform, Manifest: a.source.manifest, Failures: a.board.failures.Load(),
		CheckedAt: a.source.checkedAt, NextCheck: a.checks.next, Granted: a.source.granted, Held: a.source.held,
	}
	if err := jsonfile.Write(a.Socket+memorySuffix, m, 0o600); err != nil {
		return err
	}
	status, _, _ := a.board.read()
	return jsonfile.Write(a.Socket+control.RestSuffix, status, 0o644)
}

// takeMemory returns the zero value if there is none. It removes the files, so a daemon that fails does not pass for resting.
func takeMemory(socket string) (m memory) {
	data, _ := os.ReadFile(socket + memorySuffix) // only a rest leaves one
	forget(socket)
	if err := json.Unmarshal(data, &m); err != nil {
		return memory{}
	}
	return m
}

// forget removes the files of a rest, if there are any.
func forget(socket string) {
	_ = os.Remove(socket + memorySuffix)
	_ = os.Remove(socket + control.RestSuffix)
}

// recall comes AFTER the settings were read. Other settings need a new check.
func (a *agent) recall(m memory) {
	a.board.failures.Add(m.Failures)
	if m.Settings != a.settingsHash() {
		return
	}
	a.platform = m.Platform
	a.source = source{manifest: m.Manifest, checkedAt: m.CheckedAt, granted: m.Granted, held: m.Held}
	// The file has the wall clock, which may have been set back.
	a.checks.next = m.NextCheck
	if latest := time.Now().Add(2 * a.config.Interval); a.checks.next.After(latest) {
		a.checks.next = time.Time{}
	}
}

// isRecalled reports whether the manifest is from a memory. That is good for a status, but no update may rely on it.
func (s source) isRecalled() bool { return s.repository == nil && !s.checkedAt.IsZero() }

// An activity knows when the API was last used.
type activity struct {
	mu       sync.Mutex
	requests int
	last     time.Time
}

// add counts the requests in progress. 0 only notes the time.
func (a *activity) add(requests int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests, a.last = a.requests+requests, time.Now()
}

// untilQuiet returns how long the daemon has to linger.
func (a *activity) untilQuiet() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.requests > 0 {
		return linger
	}
	return linger - time.Since(a.last)
}
