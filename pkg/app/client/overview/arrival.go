package overview

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// AwaitTunnel waits for the first handshakes of a node that has joined. It fails if traffic is dropped for lack of one, and
// warns of traffic in clear.
func AwaitTunnel(ctx context.Context, store *clientv3.Client, name string, warn func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, 3*tunnel.Patience) // noded gives its verdict after Patience and three heartbeats
	defer cancel()
	arrival, err := readArrival(ctx, store, name)
	for !arrival.IsFinal && clock.Sleep(ctx, 200*time.Millisecond) {
		if next, failure := readArrival(ctx, store, name); failure == nil {
			arrival, err = next, nil
		}
	}
	if err != nil {
		return fmt.Errorf("%s has joined, but cannot check its tunnel: %w", name, err)
	}
	for _, f := range arrival.Findings {
		if f.Severity != finding.Warning {
			return fmt.Errorf("%s has joined, but %s", name, f.Error())
		}
		warn("warning: " + f.Error())
	}
	return nil
}

func readArrival(ctx context.Context, store *clientv3.Client, name string) (tunnel.Arrival, error) {
	entries, _, err := registry.List(ctx, store)
	if err != nil {
		return tunnel.Arrival{}, err
	}
	reports := map[string]tunnel.Report{}
	var findings []finding.Finding
	for _, e := range entries {
		if e.Status == nil {
			continue
		}
		reports[e.Name] = e.Status.Tunnel
		if e.Name == name {
			findings = e.Status.Findings
		}
	}
	return tunnel.Arrive(reports, name, findings), nil
}
