package agent

import (
	"encoding/json"
	"net/http"
	"path"
	"sync/atomic"
	"testing"
)

// The second is what `systemd-id128 machine-id -a de35106b6ec24688b63afddaa156679b` prints for the first.
const machineID, zincatiID = "00112233445566778899aabbccddeeff", "eee0097b460c4b2dbf94510d0330626c"

// fleetLockNode logs each request as "ENDPOINT ID". The server responds with status().
func (w *world) fleetLockNode(calls *transcript, status func() int) *node {
	url := w.serve(func(out http.ResponseWriter, r *http.Request) {
		var body map[string]map[string]string
		_ = json.NewDecoder(r.Body).Decode(&body)
		calls.add(path.Base(r.URL.Path) + " " + body["client_params"]["id"])
		out.WriteHeader(status())
	})
	return w.node("a", "REBOOT_STRATEGY=fleetlock FLEETLOCK_URL="+url, func(h *Host) { h.MachineID = machineID })
}

func TestDrainSurvivesAProxysTimeout(t *testing.T) {
	w := newWorld(t)
	var calls transcript
	var requests atomic.Int32
	n := w.fleetLockNode(&calls, func() int {
		if requests.Add(1) <= 2 {
			return http.StatusGatewayTimeout
		}
		return http.StatusOK
	})
	w.publish("2")
	n.updatesTo("2")
	await(t, "^(pre-reboot "+zincatiID+"\n){3,}steady-state "+zincatiID+"\n$", calls.String)
}
