package dashboard

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/noded/notify"
)

type (
	// NotificationSettings say where a cluster reports its problems to.
	NotificationSettings = notifyconf.Settings
	// A NotificationChange has the settings that an operator has given.
	NotificationChange = notify.Change
)

// ConfigureNotifications tests a change and stores it. It returns the settings without their
// secrets, and the node that has sent a test, if any has. The page cannot call it.
func ConfigureNotifications(ctx context.Context, store *clientv3.Client, c NotificationChange) (_ NotificationSettings, tester string, err error) {
	s, tester, err := notify.Configure(ctx, store, c)
	return s.Redacted(), tester, err
}
