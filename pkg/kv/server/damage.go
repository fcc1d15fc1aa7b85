package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// The backend tells of damage, whoever has met it. The member then shows the alarm CORRUPT, and
// writes nothing more to the file: its log keeps what follows. It borrows the values that it cannot read
// (borrow.go), and repairs the file (repair.go). If that takes long and the others cannot do without it,
// it raises the alarm for the cluster, which stops the writes. See docs/adr/0106-kv-damage.md.

// Damage returns what the member has found wrong with its database, or nil.
func (s *Server) Damage() error { return s.backend.Damage() }

func (s *Server) foundDamage(err error) {
	s.config.Log.WithError(err).Error("found damage in the database")
	for _, waiting := range []chan struct{}{s.sawDamage, s.needsRepair} {
		tasks.Wake(waiting)
	}
}

// alarmFile keeps Server.ownsAlarm across a restart.
const alarmFile = "damage-alarm"

// fencedFile says that the member has been fenced. It never ends a CORRUPT alarm by itself again.
const fencedFile = "fenced"

// A damageWatch raises and lowers the cluster's alarm for a damaged member. The same alarm also fences a
// member, or says that its keys differ, and no repair may end it then.
type damageWatch struct {
	*Server
	needed    int  // how often in a row the others could not do without this member
	isForeign bool // the alarm is raised for another reason than damage
}

func (s *Server) watchDamage() func(context.Context) error {
	ownedBefore := s.config.Resync != nil && s.config.Resync.ownsAlarm
	s.ownsAlarm.Store(ownedBefore || present(s.file(alarmFile)))
	s.claimed.Store(present(s.file(fencedFile)))
	w := &damageWatch{Server: s}
	w.noteForeignAlarm() // the database was intact when it took its alarms
	return w.check
}

func (w *damageWatch) noteForeignAlarm() {
	w.isForeign = w.hasAlarm(etcdserverpb.AlarmType_CORRUPT) && !w.ownsAlarm.Load()
}

func (w *damageWatch) check(ctx context.Context) error {
	if w.claimed.Load() && w.ownsAlarm.Load() {
		return w.disown()
	}
	w.checkFiles(ctx)
	if w.Damage() == nil {
		if !w.diskLow.Load() {
			w.backend.EnsureManifest()
		}
		w.noteForeignAlarm()
		return w.lower(ctx)
	}
	if w.hasAlarm(etcdserverpb.AlarmType_CORRUPT) && !w.isForeign { // a stored alarm may have no alarmFile
		w.own()
	}
	if !w.sole.Load() {
		_ = w.yieldLeadership(ctx) // it can send no snapshot; the next check tries again
		if w.isDispensable(ctx) {
			return w.lower(ctx)
		}
		w.isNeeded.Store(true)
		if _, err := w.readIndex(ctx); err != nil { // the others may still be starting
			return err
		}
		w.needed++
		if w.needed < 3 {
			return nil
		}
	}
	if w.hasAlarm(etcdserverpb.AlarmType_CORRUPT) {
		return nil
	}
	w.config.Log.Error("raising CORRUPT: the store accepts no writes until this member is repaired, and serves the values that are intact; " +
		"start the other members if there are any, or save the keys with 'kvctl export'")
	w.own()
	return w.raiseCorrupt(ctx, w.ID())
}

func (w *damageWatch) own() {
	if w.claimed.Load() {
		return
	}
	w.ownsAlarm.Store(true)
	if !present(w.file(alarmFile)) {
		_ = atomicfile.Write(w.file(alarmFile), nil, 0o600) // the next check tries again
	}
}

func (w *damageWatch) disown() error {
	w.ownsAlarm.Store(false)
	return os.RemoveAll(w.file(alarmFile))
}

// checkFiles takes it for damage if the database or the log has been deleted. The open files still
// work, but the next start would find nothing.
func (s *Server) checkFiles(ctx context.Context) {
	if s.Damage() != nil {
		return
	}
	segments, err := s.logFiles()
	switch {
	case !present(s.file("db")):
		s.backend.Distrust(fmt.Errorf("%s has been deleted", s.file("db")))
	case err == nil && len(segments) == 0:
		ctx, cancel := context.WithTimeout(ctx, 10*s.config.Election)
		defer cancel()
		_ = s.Sync(ctx) // if it works, the database has the last writes
		s.backend.Distrust(fmt.Errorf("its WAL in %s has been deleted", s.file("log")))
	}
}

// lower ends the alarm after a repair, or when the others do without this member.
func (w *damageWatch) lower(ctx context.Context) error {
	w.needed = 0
	w.isNeeded.Store(false)
	if !w.ownsAlarm.Load() {
		return nil
	}
	_, err := w.Do(ctx, &etcdserverpb.InternalRaftRequest{Alarm: &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_DEACTIVATE, MemberID: w.ID(), Alarm: etcdserverpb.AlarmType_CORRUPT,
	}})
	if err != nil {
		return err
	}
	return w.disown()
}

// isDispensable reports whether the other voters are a quorum, and one of them can send a copy. If
// that quorum needs members that may be damaged too, they leave in the order of their IDs.
func (s *Server) isDispensable(ctx context.Context) bool {
	if s.Cluster().At(s.config.PeerURLs).GetID() != s.ID() { // the others would not know who asks
		return false
	}
	reports, _ := s.poll(ctx)
	voters := s.Cluster().Voters()
	var fit, unfit int
	isFirst := true
	for _, id := range voters {
		switch r, responds := reports[id]; {
		case id == s.ID() || !responds:
		case r.Fit():
			fit++
		default:
			unfit++
			isFirst = isFirst && s.ID() < id
		}
	}
	quorum := len(voters)/2 + 1
	return fit >= quorum || fit > 0 && fit+unfit >= quorum && isFirst
}

// withOwnAlarms adds those that hold for this member, whether or not the log has them.
func (s *Server) withOwnAlarms(alarms []*etcdserverpb.AlarmMember, kind etcdserverpb.AlarmType) []*etcdserverpb.AlarmMember {
	add := func(own etcdserverpb.AlarmType) {
		isOwn := func(a *etcdserverpb.AlarmMember) bool { return a.MemberID == s.ID() && a.Alarm == own }
		isWanted := kind == etcdserverpb.AlarmType_NONE || kind == own
		if isWanted && !slices.ContainsFunc(alarms, isOwn) {
			alarms = append(slices.Clip(alarms), &etcdserverpb.AlarmMember{MemberID: s.ID(), Alarm: own})
		}
	}
	if s.storeFull.Load() || s.logFull.Load() {
		add(etcdserverpb.AlarmType_NOSPACE)
	}
	if s.Damage() != nil {
		add(etcdserverpb.AlarmType_CORRUPT)
	}
	return alarms
}

// checkDisk refuses a request that this member knows it cannot store or apply.
func (s *Server) checkDisk(r *etcdserverpb.InternalRaftRequest) error {
	switch {
	case s.logFull.Load():
		return rpctypes.ErrGRPCNoSpace
	case !s.sole.Load():
		return nil
	case s.Damage() != nil && apply.ConcernsKeys(r):
		return rpctypes.ErrGRPCCorrupt
	case s.storeFull.Load() && apply.Adds(r):
		return rpctypes.ErrGRPCNoSpace
	case apply.Foresee(s.View(), r) != nil && s.Damage() != nil:
		return rpctypes.ErrGRPCCorrupt
	}
	return nil
}

var (
	errResponseLost = status.Error(codes.DataLoss, "etcdserver: the request was applied, but a value of its response is corrupt")
	errUndecided    = status.Error(codes.Unavailable, "etcdserver: this member's database is corrupt; the request may or may not have been applied")
	errBehind       = status.Error(codes.Unavailable, "etcdserver: this member's database is corrupt, and its keys are out of date")
)

// applyRequest applies a request as far as the values can be read. It never guesses: without a value
// that decides the outcome, the member is in doubt, and stays so. It then applies nothing more to
// its keys, unless they are the last copy.
func (s *Server) applyRequest(r *etcdserverpb.InternalRaftRequest, isAwaited bool) result {
	if s.inDoubt.Load() && apply.ConcernsKeys(r) {
		return s.applyInDoubt(r)
	}
	done, unreadable := s.tryRequest(r, isAwaited)
	if unreadable != nil && isAwaited { // perhaps only the response needs the value
		done, unreadable = s.tryRequest(r, false)
		if done.err == nil {
			done = result{err: errResponseLost}
		}
	}
	if unreadable == nil {
		return done
	}
	s.backend.Distrust(unreadable) // what follows must not reach the file
	s.config.Log.WithError(unreadable).WithField("index", s.index).Error("cannot tell what a log entry does")
	s.inDoubt.Store(true)
	return s.applyInDoubt(r)
}

func (s *Server) tryRequest(r *etcdserverpb.InternalRaftRequest, isAwaited bool) (done result, unreadable error) {
	defer mvcc.Catch(func(cause error) { unreadable = cause })
	done.response, done.err = s.measures.applyRequest(s.machine(), r, time.Now(), isAwaited)
	return done, nil
}

func (s *Server) applyInDoubt(r *etcdserverpb.InternalRaftRequest) result {
	if !s.sole.Load() || s.behind.Load() {
		s.behind.Store(true)
		return result{err: errUndecided}
	}
	if err := s.machine().ApplyInDoubt(r, time.Now()); errors.Is(err, apply.ErrUnknown) {
		return result{err: err}
	}
	return result{err: errUndecided}
}
