package server

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

const (
	diskReserve = 3 * wal.SegmentSize // bytes to keep free, or a tenth of a small disk
	diskFloor   = 4 << 20             // and after the alarm was disarmed by hand
)

// A diskWatch makes the store read-only before so many disks are full that there is no quorum.
// A member that the quorum can do without raises no alarm: it gives up the leadership, and
// falls behind if a write fails.
type diskWatch struct {
	*Server
	raised   bool   // this member's NOSPACE alarm is the watch's, and ends by itself
	unsure   bool   // proposing it failed, so its absence is not an operator's doing
	override uint64 // the reserve since an operator disarmed it; 0 if nobody did
}

func (s *Server) watchDisk() func(context.Context) error {
	w := &diskWatch{Server: s}
	w.raised = present(w.mark())
	return w.check
}

// mark is the file that keeps raised across a restart.
func (w *diskWatch) mark() string { return w.file("disk-full") }

// space returns the figures of the store's disk or the log's, whichever is tighter.
func (w *diskWatch) space() (free, reserve uint64, err error) {
	for i, dir := range []string{w.config.Dir, w.file("log")} {
		available, total, err := w.config.disk(dir)
		if err != nil {
			return 0, 0, err
		}
		if wanted := min(diskReserve, total/10); i == 0 || available+reserve < free+wanted {
			free, reserve = available, wanted
		}
	}
	return free, reserve, nil
}

func (w *diskWatch) check(ctx context.Context) error {
	free, reserve, err := w.space()
	if err != nil {
		return err
	}
	w.diskCritical.Store(free < reserve/2)
	low := free < reserve || (w.diskLow.Load() || w.raised) && free <= reserve+reserve/4
	if w.diskLow.Swap(low) != low && low {
		w.config.Log.WithField("free", free).Warn(diskLowText)
	}
	if !low {
		w.override = 0
		return w.lower(ctx)
	}
	if _, err := w.Read(ctx); err != nil { // to judge by the newest alarms
		return err
	}
	if present(w.keptFile()) && w.verifyStore(ctx) == nil && w.dropKept() == nil { // by Read, it has its new copy
		return nil
	}
	if voters := w.Cluster().Voters(); !slices.Contains(voters, w.ID()) || len(w.fitMembers(ctx, voters)) > len(voters)/2 {
		return errors.Join(w.lower(ctx), w.yieldLeadership(ctx))
	}
	switch {
	case w.hasAlarm(etcdserverpb.AlarmType_NOSPACE):
		w.unsure = false
		if w.raised && !present(w.mark()) {
			return atomicfile.Write(w.mark(), nil, 0o600)
		}
	case w.raised && !w.unsure:
		w.override = max(free/2, min(diskFloor, reserve))
		return w.lower(ctx)
	case free < cmp.Or(w.override, reserve):
		w.config.Log.WithField("free", free).Warn("raising NOSPACE: the store accepts no writes until disk space is freed")
		w.raised = true
		marked := atomicfile.Write(w.mark(), nil, 0o600) // the disk may be too full even for this
		_, err := w.do(ctx, w.spaceAlarm())
		w.unsure = err != nil
		return errors.Join(marked, err)
	}
	return nil
}

const diskLowText = "this member's disk is nearly full: free some space, or compact and defragment"

func (w *diskWatch) lower(ctx context.Context) error {
	if !w.raised {
		return nil
	}
	if _, err := w.Do(ctx, noSpace(w.ID(), etcdserverpb.AlarmRequest_DEACTIVATE)); err != nil {
		return err
	}
	w.raised = false
	w.config.Log.Info("the disk space alarm was cleared")
	return os.RemoveAll(w.mark())
}

// dropOrphanedAlarms ends the alarms of members that were removed.
func (s *Server) dropOrphanedAlarms(ctx context.Context) error {
	for _, alarm := range s.Alarms() {
		if !slices.Contains(s.Cluster().Removed, alarm.MemberID) {
			continue
		}
		_, err := s.Do(ctx, &etcdserverpb.InternalRaftRequest{Alarm: &etcdserverpb.AlarmRequest{
			Action: etcdserverpb.AlarmRequest_DEACTIVATE, MemberID: alarm.MemberID, Alarm: alarm.Alarm,
		}})
		if err != nil {
			return err
		}
	}
	return nil
}
