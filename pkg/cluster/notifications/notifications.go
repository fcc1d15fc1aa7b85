// Package notifications is what `nodectl notify` needs to set a cluster's webhook and heartbeat.
// noded sends to them.
package notifications

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/notify"
)

// HealthTopic is that of the problem which lists a node's failed checks.
const HealthTopic = notify.HealthTopic

type (
	// Settings say where a cluster reports to.
	Settings = notify.Settings
	// A Change has the settings that an operator has given.
	Change = notify.Change
)

// Configure tests a change and stores it. It returns the settings without their secrets, and the
// node that has sent a test, if any has.
func Configure(ctx context.Context, store *clientv3.Client, c Change) (_ Settings, tester string, err error) {
	s, tester, err := notify.Configure(ctx, store, c)
	return s.Redacted(), tester, err
}
