package daemon

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// A compactor decides which revisions are old. It has no clock of its own.
type compactor struct {
	config.Compaction
	seen []sight // oldest first
}

type sight struct {
	at  time.Time
	rev int64
}

// interval is how often to ask due.
func (c *compactor) interval() time.Duration {
	if c.Revisions > 0 {
		return 5 * time.Minute
	}
	return min(c.Keep, time.Hour) / 10
}

// due takes the revision of now and returns the one to compact at, or 0.
func (c *compactor) due(now time.Time, rev int64) int64 {
	if c.Revisions > 0 {
		return max(0, rev-c.Revisions)
	}
	c.seen = append(c.seen, sight{now, rev})
	old := int64(0)
	for len(c.seen) > 0 && now.Sub(c.seen[0].at) >= c.Keep {
		old, c.seen = c.seen[0].rev, c.seen[1:]
	}
	return old
}

// ask has all members apply a change that no client has asked for.
func (s *service) ask(ctx context.Context, r *etcdserverpb.InternalRaftRequest) error {
	r.Header = &etcdserverpb.RequestHeader{Username: auth.Root}
	_, err := s.member.Do(ctx, r)
	return err
}

// compact forgets old revisions while this member leads, until ctx ends.
func (s *service) compact(ctx context.Context) {
	c := compactor{Compaction: s.config.Compaction}
	byDefault := c.Compaction == config.Compaction{} && !s.config.IsGiven("auto-compaction-retention")
	if byDefault {
		c.Keep = s.member.Cluster().Agreement.Founding.Retention
	}
	if c.Compaction == (config.Compaction{}) {
		return
	}
	// Nobody chose the default for this load, so it gives way before the store fills up.
	short := c
	if byDefault {
		short.Keep = c.Keep / 12
	}
	tick := time.NewTicker(max(short.interval(), time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			view := s.member.View()
			rev := c.due(now, view.Rev)
			if sooner := short.due(now, view.Rev); s.member.Crowded() {
				rev = sooner
			}
			if rev <= view.Compacted || s.member.Leader() != s.member.ID() {
				continue
			}
			err := s.ask(ctx, &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: rev}})
			log := s.log.WithFields(logrus.Fields{"revision": rev, "mode": s.config.CompactionMode})
			if err != nil {
				log.WithError(err).Warn("auto compaction failed")
				continue
			}
			log.Info("completed auto compaction")
		}
	}
}
