package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// ErrAlone says that the node is in no cluster.
var ErrAlone = errors.New("this node is not in a cluster: run 'sudo nodectl init' or 'sudo nodectl join TOKEN'")

// State is a node's membership. It holds no secret.
type State struct {
	Format int           `json:"format"`
	Node   registry.Node `json:"node"`            // as last read from the store
	Subnet netip.Prefix  `json:"subnet,omitzero"` // from which the address is chosen
	// Interface is where the address is looked for when there is no Subnet.
	Interface string `json:"interface,omitempty"`
	Token     string `json:"token,omitempty"` // the ID of the token that it joined with
	// IsTunnelStrict is set at the join; see tunnel.Report.IsStrict.
	IsTunnelStrict bool `json:"tunnelStrict,omitempty"`
	// Addresses tells the node's own address from floating ones.
	Addresses AddressHistory `json:"addresses,omitzero"`
	registry.Settings
	Trust registry.Trust `json:"trust"`
	// Expelled says why the node takes no part any more: it was removed, or it is a clone.
	Expelled string `json:"expelled,omitempty"`
}

// State returns ErrAlone on a node that has not joined.
func (r Root) State() (State, error) {
	var s State
	err := jsonfile.Read(r.Path(StateFile), &s)
	if errors.Is(err, fs.ErrNotExist) {
		return s, ErrAlone
	}
	if err == nil && s.Format != 1 {
		err = fmt.Errorf("format %d is not supported by this release", s.Format)
	}
	if err != nil {
		return s, fmt.Errorf("cannot read %s: %w", r.Path(StateFile), err)
	}
	return s, nil
}

// Save replaces the state.
func (r Root) Save(s State) error {
	s.Format = 1
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(r.Path(StateFile), append(data, '\n'), 0o644)
}

// A Report is what noded says about this node, in ReportFile.
type Report struct {
	Phase  Phase  `json:"phase"`
	Reason string `json:"reason,omitempty"`
	// Via is the replica that noded is connected to while this node's own is not ready.
	Via netip.Addr `json:"via,omitzero"`
}

// A Phase is how a node stands to its cluster.
type Phase string

// The phases.
const (
	Joining     Phase = "joining"
	Connected   Phase = "connected"
	Partitioned Phase = "partitioned" // it reaches no quorum
	Damaged     Phase = "damaged"     // the store has lost the cluster's keys
	Expelled    Phase = "expelled"
	Stopped     Phase = "stopped" // noded is not running
)

// Report returns what noded last said.
func (r Root) Report() Report {
	var report Report
	if jsonfile.Read(r.Path(ReportFile), &report) != nil {
		return Report{Phase: Stopped, Reason: "noded is not running"}
	}
	return report
}
