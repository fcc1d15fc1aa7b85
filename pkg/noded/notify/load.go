package notify

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	sentKey    keyspace.Key[record]    = layout.NotifiedProblems
	updatesKey keyspace.Key[announced] = layout.NotifiedUpdates
	testKeys   keyspace.Map[test]      = layout.NotificationTests
)

// stored is all that is below layout.Notifications.
type stored struct {
	settings  notifyconf.Settings
	damage    error // of the settings, which are then off
	sent      record
	announced announced
	tests     map[keyspace.Key[test]]test

	revision, settingsRevision, sentRevision, announcedRevision int64
}

// load needs a quorum, unless an option says otherwise.
func load(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (stored, error) {
	entries, revision, err := keyspace.Map[[]byte](layout.Notifications).Fetch(ctx, store, options...)
	if err != nil {
		return stored{}, fmt.Errorf("cannot read the settings of notifications: %w", err)
	}
	s := stored{settings: notifyconf.Settings{Delay: notifyconf.DefaultDelay}, tests: map[keyspace.Key[test]]test{}, revision: revision}
	for _, e := range entries {
		switch key := layout.Notifications + e.Name; key {
		case layout.NotificationSettings:
			s.settingsRevision = e.Revision
			if json.Unmarshal(e.Value, &s.settings) != nil || s.settings.Check() != nil {
				s.settings, s.damage = notifyconf.Settings{Delay: notifyconf.DefaultDelay}, fmt.Errorf("%s is damaged; set it again with 'nodectl notify --webhook URL'", key)
			}
		case layout.NotifiedProblems:
			s.sentRevision = e.Revision
			_ = json.Unmarshal(e.Value, &s.sent) // what it has lost is sent again
		case layout.NotifiedUpdates:
			s.announcedRevision = e.Revision
			_ = json.Unmarshal(e.Value, &s.announced) // likewise
		default:
			key := keyspace.Key[test](key)
			s.tests[key], _ = key.Decode(e.Value) // a damaged one names no node
		}
	}
	return s, nil
}
