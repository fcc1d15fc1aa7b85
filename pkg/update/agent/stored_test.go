package agent

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

func TestAClaimOfRelease020IsReleasedUnderTheMachineID(t *testing.T) {
	w := newWorld(t)
	var calls transcript
	n := w.fleetLockNode(&calls, func() int { return http.StatusOK })
	w.publish("2")
	n.rebootsInto("2")
	n.stop()
	record := n.read("state/" + recordFile)()
	n.write("state/"+recordFile, regexp.MustCompile(`,"(id|recorder|granted|started)":"[^"]*"`).ReplaceAllString(record, ""), 0o600)
	n.boot("2")
	n.onDisk((*bootdisk.Disk).Bless)
	await(t, "steady-state "+machineID+"\n$", calls.String)
}
