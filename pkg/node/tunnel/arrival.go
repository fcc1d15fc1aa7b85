package tunnel

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// An Arrival is how far a node that has joined is with its tunnel.
type Arrival struct {
	// IsFinal says that there is nothing to wait for.
	IsFinal bool
	// Findings is empty if each pair with a node that is up has its tunnel, or needs none.
	Findings []finding.Finding
}

// Arrive judges a node by the reports of the nodes that are up, and by its own findings.
func Arrive(reports map[string]Report, name string, findings []finding.Finding) Arrival {
	own, isUp := reports[name]
	if isUp && (own.Phase == Unsupported || own.Phase == Disabled) {
		return Arrival{IsFinal: true}
	}
	var lacking []string
	isConnecting := !isUp
	for _, peer := range slices.Sorted(maps.Keys(reports)) {
		state := Between(reports, name, peer)
		if peer != name && slices.Contains([]State{Connecting, Clear, Broken}, state) {
			lacking = append(lacking, peer)
			isConnecting = isConnecting || own.about(peer) == Connecting
		}
	}
	if isUp && len(lacking) == 0 {
		return Arrival{IsFinal: true}
	}
	findings = slices.DeleteFunc(slices.Clone(findings), func(f finding.Finding) bool { return f.Kind != finding.Tunnel })
	if len(findings) > 0 {
		return Arrival{IsFinal: !isConnecting, Findings: findings}
	}
	cause := fmt.Sprintf("no handshake with %s is confirmed yet", strings.Join(lacking, ", "))
	if !isUp {
		cause = "the node does not report on its tunnel"
	}
	remedy := Config{Port: own.Port}.adviseOnPorts(nil)
	return Arrival{Findings: []finding.Finding{{Kind: finding.Tunnel, Severity: finding.Warning, Cause: cause, Remedy: remedy}}}
}
