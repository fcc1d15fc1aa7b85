package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// A damaged member that cannot keep its ID (repair.go) rejoins as one that has lost its data (join.go).
// It asks for its new seat FIRST. Only a quorum of the others can grant that, and only through a member
// that finds its own database intact, so it never gives up files that the cluster needs.

// A DamageError ends a member that is damaged and has found a remedy. Started again with it as
// Config.Resync, the member is repaired.
type DamageError struct {
	cause    error
	peerURLs []string
	me       identity // only the IDs; the file may be gone

	remedy    remedy
	retry     backoff
	ownsAlarm bool // the disk may have been too full for alarmFile
}

func (e *DamageError) Error() string { return e.cause.Error() }
func (e *DamageError) Unwrap() error { return e.cause }

// damageError adds where other members are, by all that is known.
func (s *Server) damageError(cause error) *DamageError {
	me := identity{Cluster: s.me.Cluster, Member: s.me.Member}
	if machine := s.current.Load(); machine != nil {
		urls := lists.FlatMap(machine.Cluster().Members, (*etcdserverpb.Member).GetPeerURLs)
		return &DamageError{cause: cause, peerURLs: s.othersAmong(urls, machine.Cluster().Member(s.ID()).GetPeerURLs()), me: me}
	}
	urls := lists.FlatMap(s.me.Peers, func(m cluster.Member) []string { return m.PeerURLs })
	return &DamageError{cause: cause, peerURLs: s.othersAmong(append(urls, s.initialURLs()...), nil), me: me}
}

func (s *Server) initialURLs() (urls []string) {
	return slices.Concat(lists.InKeyOrder(s.config.InitialCluster)...)
}

func (s *Server) othersAmong(urls, formerlyOwn []string) []string {
	return slices.DeleteFunc(urls, func(url string) bool {
		return slices.Contains(s.config.PeerURLs, url) || slices.Contains(formerlyOwn, url)
	})
}

const (
	// askedFile has the peers' URLs from before the member asks them until it takes part again. They
	// may have removed its ID meanwhile, and the next start may not meet the damage.
	askedFile = "resync-peers"
	// resyncFile has the new identity while the old files are set aside, so that a crash cannot mix them.
	resyncFile = "resync.json"
)

// interruptedResync returns nil if there is none.
func (s *Server) interruptedResync() *DamageError {
	urls, err := os.ReadFile(s.file(askedFile))
	if err != nil {
		return nil
	}
	return &DamageError{cause: errors.New("it was before its last start"), peerURLs: strings.Fields(string(urls)), me: s.me}
}

// checkRejoin says why a member that still runs must not give up its ID and its files.
func (s *Server) checkRejoin(ctx context.Context) error {
	errNeeded := errors.New("the other voters are no intact quorum")
	if !s.isDispensable(ctx) {
		return errNeeded
	}
	// The others may have damage that they have not met yet. Afterwards, they report it.
	askOthers[struct{}, bool](ctx, s, installTimeout, "/verify", func(uint64) struct{} { return struct{}{} })
	if !s.isDispensable(ctx) {
		return errNeeded
	}
	_, used := s.backend.Size()
	if err := s.reserveSpace(max(used, allocated(s.file("db")))); !errors.Is(err, errFitsOnlyInPlace) {
		return err
	}
	return nil // the old file goes when the new one needs its space
}

// checkCanSpare comes before this member lets another give up its ID. That one waits only so long, so of a
// large file only a part is read.
func (s *Server) checkCanSpare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*s.config.Election)
	defer cancel()
	if errors.Is(s.verifyStore(ctx), backend.ErrDamaged) {
		return status.Errorf(codes.FailedPrecondition, "member %x is damaged, and cannot send a copy before it is repaired", s.ID())
	}
	return nil
}

// resync reports whether the member has a new seat. Its files must be closed.
func (s *Server) resync(damage *DamageError) (bool, error) {
	if len(damage.peerURLs) == 0 {
		return false, nil
	}
	s.config.Log.WithError(damage).Warn("this member is damaged, and asks its peers for a new copy")
	place, err := s.askForNewSeat(damage.peerURLs)
	if errors.Is(err, errNoSpaceForCopy) {
		damage.cause = fmt.Errorf("cannot get a new copy from the peers: %w, and start again; the member needs one because: %w", err, damage.cause)
	}
	if err != nil {
		s.config.Log.WithError(err).Warn("cannot get a new copy from the peers")
		return false, nil
	}
	next := identity{Cluster: place.Cluster, Member: place.Member, Restored: place.Restored, Peers: place.Peers}
	if err := jsonfile.Write(s.file(resyncFile), next, 0o600); err != nil {
		return false, err
	}
	return s.finishResync()
}

// resyncWithoutFiles is for a member whose files were deleted while it ran. If it gets no new seat,
// the refusal of what is left stands.
func (s *Server) resyncWithoutFiles(refusal error) error {
	s.me = s.config.Resync.me
	isNew, err := s.resync(s.config.Resync)
	if err != nil || !isNew {
		return errors.Join(refusal, err)
	}
	return s.load()
}

// askForNewSeat waits for the others to notice that this member has stopped, and to elect a leader.
func (s *Server) askForNewSeat(urls []string) (*seat, error) {
	space, err := s.spaceForSnapshot()
	if err != nil {
		return nil, err
	}
	if err := atomicfile.Write(s.file(askedFile), []byte(strings.Join(urls, "\n")), 0o600); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(10*s.config.Election, 5*time.Second))
	defer cancel()
	for {
		place, err := s.askPeers(ctx, urls, s.me.Cluster, space)
		if status.Code(err) == codes.OutOfRange {
			return nil, fmt.Errorf("%w: %s in %s", errNoSpaceForCopy, status.Convert(err).Message(), s.config.Dir)
		}
		if place != nil && (place.First || place.Member == s.me.Member) {
			return nil, errors.New("they do not know this member from before")
		}
		if place != nil {
			return place, nil
		}
		if !clock.Sleep(ctx, s.config.Heartbeat) {
			return nil, errors.Join(errors.New("no quorum of them has agreed"), err)
		}
	}
}

// finishResync reports whether there was one. It can be repeated after a crash at any point.
func (s *Server) finishResync() (bool, error) {
	var next identity
	err := jsonfile.Read(s.file(resyncFile), &next)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, os.ErrPermission) { // identify reports those
		return false, nil
	}
	if err == nil {
		err = s.become(next)
	}
	if err != nil {
		return false, fmt.Errorf("cannot set the damaged files aside: %w", err)
	}
	s.config.Log.WithField("file", backend.Damaged(s.file("db"))).Warn("this member resyncs from the cluster; its previous database is kept")
	return true, nil
}

func (s *Server) become(next identity) error {
	if me, _ := readIdentity(s.config.Dir); me == nil || me.Member != next.Member {
		if err := s.setAside(); err != nil {
			return err
		}
		if err := next.write(s.config.Dir); err != nil {
			return err
		}
	}
	s.me = next
	// With no database and no peer in reach, the next start would found a new cluster.
	empty, err := backend.Open(s.file("db"))
	if err != nil {
		return err
	}
	if err := empty.Close(); err != nil {
		return err
	}
	if err := os.RemoveAll(s.file(askedFile)); err != nil {
		return err
	}
	if err := os.Remove(s.file(resyncFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(s.config.Dir)
}

// setAside keeps the files of the last damage only, or a disk that goes on failing would fill up.
func (s *Server) setAside() error {
	kept := s.file("log/damaged")
	if present(s.file("db")) {
		if err := os.RemoveAll(kept); err != nil {
			return err
		}
		if err := backend.SetAside(s.file("db")); err != nil {
			return err
		}
	}
	segments, err := s.logFiles()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(kept, 0o700); err != nil {
		return err
	}
	if end := wal.EndFile(s.file("log")); present(end) {
		segments = append(segments, end)
	}
	for _, path := range segments {
		if err := os.Rename(path, filepath.Join(kept, filepath.Base(path))); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(s.file("log"))
}
