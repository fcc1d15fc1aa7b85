package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// losesTrialToOutage does what the boot units do when an outage outlasts the gate.
func (n *node) losesTrialToOutage(reason, previous string) {
	n.t.Helper()
	require.NoError(n.t, gate.Baseline{Verdict: reason, Outage: true}.Save(n.dir+"/state", n.running))
	n.onDisk((*bootdisk.Disk).Reject)
	n.boot(previous)
}

func TestOutageIsNoEvidenceUntilItRecurs(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "CHECK_INTERVAL=1h OMAHA_URL="+server.url)
	for range maxOutages - 1 {
		n.rebootsInto("2")
		n.losesTrialToOutage("update repository: 503", "1")
		n.await("^waiting: 2 was given up during an outage.*next 1.*2 postponed update repository: 503")
		s, err := n.client.Status(t.Context())
		require.NoError(t, err)
		if len(s.Rejected) > 0 || time.Until(s.Until) < 30*time.Minute || server.errors.Load() > 0 {
			t.Fatalf("%+v, and %d errors were reported", s, server.errors.Load())
		}
		n.do(control.Command{Verb: "reboot"}, "")
	}
	n.rebootsInto("2")
	n.losesTrialToOutage("update repository: 503", "1")
	n.await("^idle: 2 was rejected.*2 failed in 3 trials: update repository: 503")
	if strings.Count(n.report(), "2 staged") != 1 {
		t.Errorf("it was downloaded again:\n%s", n.report())
	}
}

func TestLateDeltaIsStillUsed(t *testing.T) {
	w := newWorld(t)
	w.spoil(1<<30, func(out http.ResponseWriter, r *http.Request, _ []byte) {
		http.NotFound(out, r)
	})
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "OMAHA_URL="+server.url)
	await(t, "3/0 cannot install 2.*404", server.events.String)
	w.intercept.Store(nil)
	n.updatesTo("2")
	n.await("from a delta")
}

func TestPostponementByAClockThatWasAhead(t *testing.T) {
	p := postponement{Version: "2", Outages: 2, Until: time.Now().AddDate(1, 0, 0)}
	p.limit(time.Hour)
	if left := time.Until(p.Until); left > 2*time.Hour || left < time.Hour {
		t.Errorf("the update waits for %v", left)
	}
}
