package notify

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// stored is all that is below layout.Notifications.
type stored struct {
	settings  notifyconf.Settings
	damage    error // of the settings, which are then off
	sent      record
	announced announced
	tests     map[string]test // by key

	revision, settingsRevision, sentRevision, announcedRevision int64
}

// load needs a quorum, unless an option says otherwise.
func load(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (stored, error) {
	reply, err := store.Get(ctx, layout.Notifications, append(options, clientv3.WithPrefix())...)
	if err != nil {
		return stored{}, fmt.Errorf("cannot read the settings of notifications: %w", err)
	}
	s := stored{settings: notifyconf.Settings{Delay: notifyconf.DefaultDelay}, tests: map[string]test{}, revision: reply.Header.Revision}
	for _, kv := range reply.Kvs {
		switch key := string(kv.Key); key {
		case notifyconf.Key:
			s.settingsRevision = kv.ModRevision
			if json.Unmarshal(kv.Value, &s.settings) != nil || s.settings.Check() != nil {
				s.settings, s.damage = notifyconf.Settings{Delay: notifyconf.DefaultDelay}, fmt.Errorf("%s is damaged; set it again with 'nodectl notify --webhook URL'", key)
			}
		case sentKey:
			s.sentRevision = kv.ModRevision
			_ = json.Unmarshal(kv.Value, &s.sent) // what it has lost is sent again
		case updatesKey:
			s.announcedRevision = kv.ModRevision
			_ = json.Unmarshal(kv.Value, &s.announced) // likewise
		default:
			var t test
			_ = json.Unmarshal(kv.Value, &t) // a damaged one names no node
			s.tests[key] = t
		}
	}
	return s, nil
}

func encode[T notifyconf.Settings | record | announced | test](value T) string {
	text, _ := json.Marshal(value) // strings and numbers always encode
	return string(text)
}

func isAt(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}
