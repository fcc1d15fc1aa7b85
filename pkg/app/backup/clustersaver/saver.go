//go:build !client

// Package clustersaver saves the cluster itself in the destination of its backups. It runs in the noded of each replica, reads the
// allowed keys, and has the node's helper process run restic. See docs/adr/0180-the-saved-cluster.md.
package clustersaver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	// lookInterval is how often a replica looks at the schedule, and at whether it falls to it to save.
	lookInterval = 20 * time.Second
	// gathering lets one save have all the changes of a command.
	gathering = 15 * time.Second
	// entriesInterval is how often the owner's own entries alone may cause a save.
	// entriesPause follows a look at them that has found nothing new.
	entriesInterval, entriesPause = time.Hour, 5 * time.Minute
	// lateAfter is how long a save may take before that is a problem, and giveUpAfter is when it is stopped.
	lateAfter, giveUpAfter = 15 * time.Minute, 6 * time.Hour
	maxFailure             = 400
)

// A Saver starts no program unless the cluster has changed, or the schedule says so.
type Saver struct {
	Root    local.Root
	Store   *clientv3.Client // with the role operator
	Node    string
	Release string
	// SSH describes the node's sshd. It may be nil.
	SSH func() savedcluster.SSHServer
	// Call makes a request of the node's helper process.
	Call func(context.Context, transfer.Request) (transfer.Reply, error)
	// Report replaces the findings of its last call.
	Report func(...finding.Finding)
	Log    *logrus.Entry

	isCompared    bool      // the configuration has not changed since it was compared with the last snapshot
	hasNewEntries bool      // since then
	entriesWait   time.Time // until when they are no reason to save
	// Each change up to the revision seen has been noted. A watch begins there, and not at the revision looked, of the
	// last round, because no watch runs during a round.
	seen, looked int64
	patience     time.Duration // takes the place of lateAfter
	gathering    time.Duration // takes the place of the constant
	hasListed    bool
	listingTried time.Time
}

// Run runs until ctx ends.
func (s *Saver) Run(ctx context.Context) {
	clock.Retry(ctx, func() error {
		v, err := s.round(ctx, time.Now())
		if err != nil {
			return err
		}
		return s.await(ctx, v)
	}, func(err error) {
		s.isCompared = false // a change may have gone unseen
		s.Log.WithError(err).Debug("not saving the cluster")
	})
}

// await returns when something may be due.
func (s *Saver) await(ctx context.Context, v view) error {
	setting := []keyspace.Range{{Key: layout.Backups}, {Key: layout.Recovery}}
	never := func([]*mvccpb.Event) bool { return false }
	if !v.IsOn() {
		return mirror.Watch(ctx, s.Store, setting, v.Loaded, never)
	}
	return s.watchChanges(ctx, lookInterval, cmp.Or(s.gathering, gathering))
}

// watchChanges waits for a change, and then for those that follow it. A new setting ends either wait.
func (s *Saver) watchChanges(ctx context.Context, forFirst, forMore time.Duration) error {
	ranges := append(configuration(), keyspace.Range{Key: layout.Replaced})
	if !s.hasNewEntries {
		ranges = append(ranges, unreserved()...)
	}
	isUrgent := false
	err := s.watchFor(ctx, forFirst, ranges, s.seen, func(events []*mvccpb.Event) bool {
		hadNewEntries := s.hasNewEntries
		for _, e := range events {
			isUrgent = isUrgent || string(e.Kv.Key) == layout.Backups || string(e.Kv.Key) == layout.Replaced
			s.note(e.Kv)
		}
		return s.isCompared && !isUrgent && hadNewEntries == s.hasNewEntries
	})
	if err != nil || s.isCompared && !s.hasNewEntries || isUrgent {
		return err
	}
	// This watch begins at the same revision, so that no change of the configuration is missed behind an entry.
	return s.watchFor(ctx, forMore, configuration(), s.seen, func(events []*mvccpb.Event) bool {
		s.isCompared = false
		return !slices.ContainsFunc(events, func(e *mvccpb.Event) bool { return string(e.Kv.Key) == layout.Backups })
	})
}

func (s *Saver) note(kv *mvccpb.KeyValue) {
	if isReserved(kv.Key) {
		s.isCompared = false
	} else if isLasting(kv) {
		s.hasNewEntries = true
	}
}

// watchFor takes the end of its time for no error.
func (s *Saver) watchFor(ctx context.Context, limit time.Duration, ranges []keyspace.Range, after int64, each func([]*mvccpb.Event) bool) error {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(limit, cancel).Stop() // with a deadline, the server might end the stream first
	if err := mirror.Watch(limited, s.Store, ranges, after, each); limited.Err() == nil {
		return err
	}
	return ctx.Err()
}

// round saves the cluster if that is due.
func (s *Saver) round(ctx context.Context, now time.Time) (view, error) {
	began := time.Now()
	v, err := look(ctx, s.Store)
	if err != nil {
		return v, err
	}
	s.seen, s.looked = min(cmp.Or(s.looked, v.Loaded), v.Loaded), v.Loaded // a restore takes the store back
	if !slices.Contains(v.Savers(v.Cache), s.Node) {
		s.isCompared = false
		blobstore.Store{Root: s.Root}.DropImages(nil)
		s.Report(v.findings(s.Node)...)
		return v, nil
	}
	if err := s.saveIfDue(ctx, v, now); err != nil {
		return v, err
	}
	if err := s.saveImagesIfDue(ctx, v, now.Add(time.Since(began))); err != nil {
		return v, err
	}
	s.Report(append(v.findings(s.Node), v.replacementFindings(s.Node)...)...)
	s.listOnce(ctx, v, now)
	return v, nil
}

func (s *Saver) saveIfDue(ctx context.Context, v view, now time.Time) error {
	last := v.Records[s.Node]
	entriesAreDue := s.hasNewEntries && !now.Before(s.entriesWait)
	by, isForced := transfer.ByDeploy, last.Failures > 0 || v.isOvertaken(s.Node, now)
	switch {
	case last.Setting != v.Revision:
		by, isForced = transfer.ByOperator, true
	case awaitsRetry(last, now):
		return nil
	case isScheduled(v.setting, last.Scheduled, now):
		by, isForced = transfer.BySchedule, true
	case !isForced && s.isCompared && !entriesAreDue:
		return nil
	}
	if last.Setting != v.Revision { // the destination may be another
		last.Images.Keys = nil
	}
	limited, end := s.supervise(ctx, v, newFinding(finding.Problem, fmt.Sprintf("the run of %s has not ended", runs.Format(now))))
	next, isSame, failure := s.save(limited, v, last.Images.Keys, by, isForced, now)
	end()
	if entriesAreDue && isSame {
		s.entriesWait = now.Add(entriesPause)
	} else if entriesAreDue && s.isCompared && !isForced {
		s.entriesWait = now.Add(entriesInterval)
	}
	s.isCompared, s.hasNewEntries, s.seen = true, false, v.Loaded
	if isSame || ctx.Err() != nil {
		return ctx.Err()
	}
	return s.record(ctx, v, next, failure)
}

// supervise reports a save that is late. Its context ends with the setting, so that a dead destination does not hold up the next.
func (s *Saver) supervise(ctx context.Context, v view, late finding.Finding) (_ context.Context, end func()) {
	ctx, cancel := context.WithTimeoutCause(ctx, giveUpAfter, fmt.Errorf("it has taken over %v", giveUpAfter))
	var tasks sync.WaitGroup
	tasks.Go(func() {
		if mirror.Await(ctx, s.Store, v.Loaded, layout.Backups) == nil {
			cancel()
		}
	})
	tasks.Go(func() {
		if clock.Sleep(ctx, cmp.Or(s.patience, lateAfter)) {
			s.Report(late)
		}
	})
	return ctx, func() {
		cancel()
		tasks.Wait()
	}
}

// save returns the next record. It runs no restic if the last snapshot has the same content, unless it is forced to.
// The snapshot gets the images that have some keys.
func (s *Saver) save(ctx context.Context, v view, imageKeys []string, by string, isForced bool, now time.Time) (r savedcluster.Record, isSame bool, err error) {
	r = v.Records[s.Node]
	wantsRepair := r.Setting != v.Revision && errors.Is(r.Code.Received(r.Failure), errcode.NeedsRepair) // only an owner who was told so gets one
	if r.Setting != v.Revision {                                                                         // the destination may be another
		r = savedcluster.Record{Setting: v.Revision, Scheduled: now}
	}
	r.Tried, r.Cluster, r.Formerly = now, v.cluster, v.ancestors(now)
	e, err := s.export(ctx, v, r.Formerly)
	if err != nil {
		return r, false, err
	}
	images := e.addImages(v.wantedImages(e.Groups), imageKeys)
	content, err := e.content()
	if err != nil {
		return r, false, err
	}
	if content == r.Content && !isForced {
		return r, true, nil
	}
	e.Time = now.UTC()
	request := transfer.ClusterSave{By: by, MayCreate: r.Snapshot == "", IsSuspect: r.Failures > 0 || wantsRepair, Repairs: wantsRepair}
	request.NeedsUpkeep = request.IsSuspect || now.Sub(r.Checked).Abs() > upkeepInterval
	request.File, err = e.Encode()
	if err != nil {
		return r, false, err
	}
	reply, err := s.Call(ctx, transfer.Request{Verb: transfer.SaveCluster, Services: savedcluster.Services(v.setting), Cluster: &request})
	if err != nil {
		return r, false, err
	}
	if reply.LacksDirectory && r.Snapshot != "" {
		return r, false, fmt.Errorf("the directory %s no longer exists; mount its disk", v.setting.Repository)
	}
	r.LacksDirectory = reply.LacksDirectory
	s.listed(ctx, v, reply.Snapshots)
	if at := len(reply.Snapshots) - 1; at >= 0 && reply.Snapshots[at].Time.Equal(e.Time) {
		r.Snapshot, r.Time, r.Content, r.Gaps = reply.Snapshots[at].ID, e.Time, content, e.Gaps
		r.Images.Keys, r.Images.Count, r.Images.Bytes, r.Images.Lacking = images.Keys, images.Count, images.Bytes, images.Lacking
	}
	if failure := reply.Failures[savedcluster.Tag]; failure != "" {
		return r, false, reply.Code.Received(failure)
	}
	if by == transfer.BySchedule {
		r.Scheduled = now
	}
	if request.NeedsUpkeep && !r.LacksDirectory {
		r.Checked, r.KeepsExpired = now, reply.KeepsExpired
	}
	return r, false, nil
}

// content returns a hash for savedcluster.Record. It comes BEFORE the export gets its time.
func (e *export) content() (string, error) {
	c := e.Cluster
	c.Events = nil // a session or a boot is no reason to save
	timeless, err := c.Encode()
	return fmt.Sprintf("%x", sha256.Sum256(timeless)), err
}

func (s *Saver) export(ctx context.Context, v view, formerly []savedcluster.Ancestor) (*export, error) {
	e := &export{store: s.Store, revision: v.Loaded, blobs: blobstore.Store{Root: s.Root}}
	e.Cluster = savedcluster.Cluster{
		Format: savedcluster.Format, ID: v.cluster, Release: s.Release, SavedBy: s.Node, Architecture: runtime.GOARCH,
		Backups: v.setting.Public(), Replaces: slices.Concat(v.Recovery.Replaces, formerly),
	}
	if err := e.run(ctx); err != nil {
		return nil, err
	}
	if len(e.Nodes) == 1 && s.SSH != nil {
		e.Nodes[0].SSH = s.SSH()
	}
	e.Pending = slices.DeleteFunc(slices.Clone(v.Recovery.Pending), func(name string) bool { return e.Groups[name].Document != nil })
	if len(e.Pending) > 0 {
		e.PendingIn = v.Recovery.Snapshot
	}
	return e, nil
}

// record also updates the view. It stores nothing if the setting has been deleted or replaced meanwhile.
func (s *Saver) record(ctx context.Context, v view, r savedcluster.Record, failure error) error {
	r.Code = errcode.Of(failure)
	if failure == nil {
		r.Failure, r.Failures = "", 0
	} else {
		r.Failure, r.Failures = fmt.Sprintf("%.*s", maxFailure, failure), r.Failures+1
		s.Log.WithError(failure).Warn("cannot save the cluster")
	}
	v.Records[s.Node] = r
	ops := []keyspace.Write{records.SaveRecords.At(s.Node).Put(r)}
	for node := range v.Records {
		if _, isMember := v.Nodes[node]; !isMember && node != s.Node {
			ops = append(ops, records.SaveRecords.At(node).Delete())
		}
	}
	return v.commit(ctx, s.Store, ops...)
}

// listOnce lets a replica that was down learn what has been saved meanwhile. Its failure is no problem; the next save has one.
func (s *Saver) listOnce(ctx context.Context, v view, now time.Time) {
	r := v.Records[s.Node]
	if s.hasListed || r.Failures > 0 || r.LacksDirectory || now.Sub(s.listingTried).Abs() < 2*time.Minute {
		return
	}
	s.listingTried = now
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	reply, err := s.Call(ctx, transfer.Request{Verb: transfer.ListCluster, Services: savedcluster.Services(v.setting)})
	if err != nil {
		s.Log.WithError(err).Debug("cannot list the saved cluster")
		return
	}
	s.hasListed = true
	s.listed(ctx, v, reply.Snapshots)
}

func (s *Saver) listed(ctx context.Context, v view, all []transfer.Snapshot) {
	s.hasListed = s.hasListed || len(all) > 0
	if len(all) == 0 {
		return
	}
	if err := v.noteReplacement(ctx, s.Store, all); err != nil {
		s.hasListed = false // so it tries again
		s.Log.WithError(err).Debug("cannot note whether the cluster has been replaced")
	}
}
