package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

func (d *drill) awaitLeader(ctx context.Context) (index int, err error) {
	err = until(ctx, func(ctx context.Context) (err error) {
		index, _, err = d.leader(ctx)
		return err
	})
	return index, err
}

// replaceFollower wipes a member, which must catch up with one snapshot.
func (d *drill) replaceFollower(ctx context.Context) error {
	leader, err := d.awaitLeader(ctx)
	if err != nil {
		return err
	}
	victim := d.members[(leader+1)%3]
	start, writes, installed := time.Now(), d.writes.Load(), d.logged(victim, "applied snapshot")
	if err := victim.Wipe(); err != nil {
		return err
	}
	if err := d.awaitMember(ctx, victim); err != nil {
		return err
	}
	writes, installed = d.writes.Load()-writes, d.logged(victim, "applied snapshot")-installed
	fmt.Printf("          %d writes meanwhile, %.0f a second\n", writes, float64(writes)/time.Since(start).Seconds())
	if writes == 0 {
		return errors.New("no write succeeded meanwhile")
	}
	if installed != 1 {
		return fmt.Errorf("it took %d snapshots", installed)
	}
	return nil
}

// awaitMember restarts a member that is refused because the others still see its predecessor.
func (d *drill) awaitMember(ctx context.Context, m *cluster.Member) error {
	return until(ctx, func(ctx context.Context) error {
		if !m.Running() {
			if err := m.Start(0); err != nil {
				return err
			}
		}
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		return m.Ready(ctx)
	})
}

func (d *drill) logged(m *cluster.Member, text string) int {
	log, _ := os.ReadFile(filepath.Join(d.dir, m.Name+".log")) // then the count is wrong
	return bytes.Count(log, []byte(text))
}

// killLeader has another member continue the chain of backups, after some with times a year ahead.
func (d *drill) killLeader(ctx context.Context) error {
	if err := d.awaitBackupOf(ctx, 0); err != nil {
		return err
	}
	leader, err := d.awaitLeader(ctx)
	if err != nil {
		return err
	}
	before, err := d.ranges()
	if err != nil {
		return err
	}
	if err := d.members[leader].SetClock(365 * 24 * time.Hour); err != nil {
		return err
	}
	if d.minio != "" {
		err = d.awaitBackupStatus(ctx, true) // S3 refuses its signatures
	} else {
		err = d.awaitWrongClock(ctx)
	}
	if err != nil {
		return err
	}
	d.members[leader].Kill()
	if err := d.awaitBackupOf(ctx, 0); err != nil {
		return err
	}
	after, err := d.ranges()
	if err == nil && len(after) != len(before) {
		return fmt.Errorf("the next leader did not continue the chain: %+v", after)
	}
	return errors.Join(err, d.awaitMember(ctx, d.members[leader]))
}

func (d *drill) awaitWrongClock(ctx context.Context) error {
	return until(ctx, func(context.Context) error {
		time.Sleep(time.Second)
		ranges, err := d.ranges()
		if err == nil && time.Until(ranges[len(ranges)-1].To.Time) < 24*time.Hour {
			return errors.New("no log has the wrong time")
		}
		return err
	})
}

func (d *drill) kvctl(args ...string) ([]byte, error) {
	cmd := exec.Command(d.program, append([]string{"kvctl"}, args...)...)
	cmd.Stderr = os.Stderr
	return cmd.Output()
}

func (d *drill) ranges() (ranges []snapshot.Range, err error) {
	out, err := d.kvctl("backup", "list", d.url, "-w", "json")
	if err != nil {
		return nil, err
	}
	return ranges, json.Unmarshal(out, &ranges)
}

// awaitBackupOf waits until a revision can be restored; 0 is the current one.
func (d *drill) awaitBackupOf(ctx context.Context, revision int64) error {
	start := time.Now()
	err := until(ctx, func(ctx context.Context) error {
		if revision == 0 {
			response, err := d.client.Get(ctx, "leased")
			if err != nil {
				return err
			}
			start, revision = time.Now(), response.Header.Revision
		}
		ranges, err := d.ranges()
		if err != nil || len(ranges) > 0 && ranges[len(ranges)-1].To.Revision >= revision {
			return err
		}
		time.Sleep(400 * time.Millisecond)
		return fmt.Errorf("revision %d is not in %+v", revision, ranges)
	})
	fmt.Printf("          a write was in the backup after %.1f s\n", time.Since(start).Seconds())
	return err
}

func (d *drill) deleteNamespace(ctx context.Context) error {
	d.stopLoad()
	if d.events.Load() == 0 {
		return errors.New("the watch has seen nothing")
	}
	err := until(ctx, func(ctx context.Context) error { // which is after all writes that were under way
		_, err := d.client.Put(ctx, "leased", "last", clientv3.WithLease(d.lease))
		return err
	})
	if err != nil {
		return err
	}
	d.digest, err = d.digestAt(ctx, 0)
	if err != nil {
		return err
	}
	d.moment = time.Now()
	deleted, err := d.client.Delete(ctx, namespace(0), clientv3.WithPrefix())
	if err != nil {
		return err
	}
	d.before = deleted.Header.Revision - 1
	return d.awaitBackupOf(ctx, deleted.Header.Revision)
}

// digestAt hashes all keys with their revisions and leases, and the values of every tenth namespace.
func (d *drill) digestAt(ctx context.Context, revision int64) (string, error) {
	const page = 1000
	sum, count := sha256.New(), 0
	for from := "\x01"; ; {
		options := []clientv3.OpOption{clientv3.WithFromKey(), clientv3.WithLimit(page), clientv3.WithRev(revision)}
		if count/perNamespace%10 != 0 {
			options = append(options, clientv3.WithKeysOnly())
		}
		var found *clientv3.GetResponse
		err := until(ctx, func(ctx context.Context) (err error) {
			found, err = d.client.Get(ctx, from, options...)
			return err
		})
		if err != nil {
			return "", err
		}
		for _, kv := range found.Kvs {
			sum.Write(fmt.Appendln(nil, string(kv.Key), len(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease))
			sum.Write(kv.Value)
			from, count = string(kv.Key)+"\x00", count+1
		}
		if !found.More {
			return fmt.Sprintf("%d keys, %x", count, sum.Sum(nil)), nil
		}
	}
}

// findMoment has a restore by time offer the right revision. The logs of the wrong clock make it ambiguous.
func (d *drill) findMoment(context.Context) error {
	if d.minio != "" {
		return nil
	}
	out, err := exec.Command(d.program, "kvctl", "backup", "restore", d.url, "--identity", d.key,
		"--to-time", d.moment.Format(time.RFC3339Nano), "--data-dir", d.members[0].DataDir()).CombinedOutput()
	fmt.Printf("          %s", out)
	if err == nil || !bytes.Contains(out, fmt.Appendf(nil, "revision %d of", d.before)) {
		return fmt.Errorf("the restore does not offer revision %d", d.before)
	}
	return nil
}

func (d *drill) loseAll(context.Context) error {
	for _, m := range d.members {
		if err := m.Wipe(); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) restore(ctx context.Context) error {
	initial := lists.Map(d.members, func(m *cluster.Member) string { return m.Name + "=" + m.PeerURL() })
	var restores errgroup.Group
	for i, m := range d.members {
		args := []string{d.program, "kvctl", "backup", "restore", d.url, "--identity", d.key, "--to-revision", fmt.Sprint(d.before), "--data-dir", m.DataDir(),
			"--name", m.Name, "--initial-cluster", strings.Join(initial, ","), "--initial-advertise-peer-urls", m.PeerURL()}
		if len(d.limits) > 0 {
			args = d.limits[i].Limited(args...)
		}
		restores.Go(func() error {
			out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
			fmt.Printf("          %s", out)
			return err
		})
	}
	if err := restores.Wait(); err != nil {
		return err
	}
	for _, m := range d.members {
		if err := m.Start(0); err != nil {
			return err
		}
	}
	for _, m := range d.members {
		if err := m.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) compare(ctx context.Context) error {
	digest, err := d.digestAt(ctx, 0)
	if err != nil {
		return err
	}
	if digest != d.digest || strings.HasPrefix(digest, "0 keys") {
		return fmt.Errorf("the store had %s, and has %s", d.digest, digest)
	}
	lease, err := d.client.TimeToLive(ctx, d.lease, clientv3.WithAttachedKeys())
	if err != nil || lease.TTL <= 0 || len(lease.Keys) != 1 {
		return fmt.Errorf("the lease is %v: %w", lease, err)
	}
	resumed := <-d.client.Watch(ctx, pods, clientv3.WithPrefix(), clientv3.WithRev(d.before+2))
	if !errors.Is(resumed.Err(), rpctypes.ErrCompacted) {
		return fmt.Errorf("a watcher that saw the deletion is not told to start over: %v", resumed)
	}
	return nil
}
