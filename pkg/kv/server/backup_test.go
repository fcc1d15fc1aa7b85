package server

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

func (g *group) follower() *node {
	leader := g.leader()
	for _, n := range g.members {
		if n != leader {
			return n
		}
	}
	return nil
}

func TestNextLeaderShipsWhatAnOutageHeldUp(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.KeepTail = true }, "a", "b", "c")
	dir := filepath.Join(t.TempDir(), "backups")
	check(t, os.Mkdir(dir, 0o700))
	store, err := objects.Open(dir)
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var shippers sync.WaitGroup
	defer shippers.Wait()
	defer cancel()
	for _, n := range g.members {
		config := backup.Config{Store: store, Interval: time.Hour, LogInterval: 10 * time.Millisecond, Log: n.Server.config.Log}
		shippers.Go(func() { backup.NewShipper(config, n.Server, n.Tail()).Run(ctx, 0) })
	}
	next := g.follower()
	g.write(next, "shipped")
	var shipped int64
	g.wait("a backup through a follower", func() bool {
		shipped, err = next.Backup(ctx)
		return err == nil && shipped == next.View().Rev
	})
	g.wait("the follower lets go of what is shipped", func() bool { return next.Tail().Oldest() == next.Tail().Newest() })

	check(t, os.Rename(dir, dir+".away"))
	g.write(next, "wanted")
	wanted, index := next.View().Rev, next.Applied()
	g.write(next, "accident")
	leader := g.leader()
	leader.poll(ctx)
	if _, kept := next.Tail().At(index); !kept {
		t.Fatal("the follower has dropped an entry that is in no backup")
	}
	g.wait("the leader has changed", func() bool { return next.Leader() == next.ID() || g.leader().MoveLeader(ctx, next.ID()) == nil })
	check(t, os.Rename(dir+".away", dir))
	g.wait("a backup after the outage", func() bool {
		_, err := next.Backup(ctx)
		return err == nil
	})
	plan, err := backup.Reader{Store: store}.Plan(ctx, catalog.Point{Revision: wanted})
	if err != nil || plan.Snapshot.Revision != shipped {
		t.Errorf("the way to revision %d is %+v: %v", wanted, plan, err)
	}
}
