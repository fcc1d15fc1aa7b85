package kubernetes

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

// Status is the output of `nodectl kubernetes status`.
type Status struct {
	Version  string       `json:"version"`
	Addons   []string     `json:"addons"`
	Ready    bool         `json:"ready"`
	Nodes    []NodeStatus `json:"nodes"`
	Problems []string     `json:"problems,omitempty"` // why it is not Ready
}

// NodeStatus is a node's part of a Status.
type NodeStatus struct {
	Name      string    `json:"name"`
	Role      string    `json:"role"`
	APIServer string    `json:"apiServer,omitzero"`
	Kubelet   string    `json:"kubelet,omitzero"`
	Expires   time.Time `json:"certificatesExpire,omitzero"`
	State     string    `json:"state"`
}

// Err returns the problems as an error, or nil if the cluster is ready.
func (s Status) Err() error {
	if s.Ready {
		return nil
	}
	return errors.New(strings.Join(s.Problems, "; "))
}

// Status reads how the cluster is doing. If it is ready only by reports from before the store's last
// election, Status waits until the nodes report again or their leases expire.
func (o Operator) Status(ctx context.Context) (Status, error) {
	var unconfirmed *Status // of the last reading
	for {
		c, err := record.Read(ctx, o.Store)
		if err != nil && ctx.Err() != nil && unconfirmed != nil { // the wait may also end during a reading
			return *unconfirmed, nil
		}
		if err != nil {
			return Status{}, err
		}
		if c.Spec.ID == "" {
			return Status{}, record.ErrNotEnabled
		}
		status, silent := statusOf(c.AsReported()), c.Unconfirmed()
		if !status.Ready || len(silent) == 0 {
			return status, nil
		}
		status.Ready = false
		status.Problems = []string{"no report since the store has elected its leader: " + strings.Join(silent, ", ")}
		unconfirmed = &status
		if !clock.Sleep(ctx, time.Second) {
			return status, nil
		}
	}
}

func statusOf(c plan.Cluster) Status {
	status := Status{Version: c.Spec.Version.String(), Addons: []string{}}
	for _, addon := range c.Spec.Addons {
		status.Addons = append(status.Addons, string(addon))
	}
	nodesAreReady := true
	for _, m := range c.Members {
		n := NodeStatus{Name: m.Name, Role: string(m.Role), Kubelet: m.Kubelet.String(), Expires: m.Expires}
		n.State, _ = c.State(m)
		if m.Joined == plan.ControlPlane {
			n.APIServer = m.APIServer.String()
		}
		nodesAreReady = nodesAreReady && m.Active && m.Ready
		status.Nodes = append(status.Nodes, n)
		if m.Active && m.Pressure != "" {
			status.Problems = append(status.Problems, m.Name+" has "+m.Pressure)
		}
	}
	if err := c.CheckStrays(); err != nil {
		status.Problems = append(status.Problems, err.Error())
	}
	unusable := c.Unusable()
	otherwiseBehind := !c.Done() && len(unusable) == 0
	if !nodesAreReady || otherwiseBehind {
		status.Problems = append(status.Problems, "not all nodes are Ready with Kubernetes "+c.Spec.Version.String())
	}
	status.Problems = append(status.Problems, unusable...)
	status.Ready = len(status.Problems) == 0
	return status
}
