package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// A Member is the store that is backed up.
type Member interface {
	ID() uint64
	Leader() uint64
	StoreID() uint64 // 0 while the members have not agreed on it
	DiskLow() bool
	Snapshot(context.Context) (*backend.Snapshot, error)
}

// Config says where backups go and how often.
type Config struct {
	Store       objects.Store
	Recipients  []age.Recipient // none: objects are not encrypted
	Interval    time.Duration   // between snapshots
	LogInterval time.Duration   // between logs
	Retention   time.Duration   // how far back a restore must be possible; 0 deletes nothing
	Log         *logrus.Entry
}

const (
	maxLogBytes = 8 << 20         // of the entries in one object
	logTimeout  = time.Minute     // for one upload
	listTimeout = 5 * time.Minute // a week of logs is some hundred pages
)

// A Shipper backs a member up while it is the leader. The others keep a tail, so that the next
// leader can continue the same chain. Nothing that it waits for holds up the member.
type Shipper struct {
	config  Config
	member  Member
	tail    *tail.Tail
	encoder *zstd.Encoder // for logs; made on first use
	session *session      // nil while another member leads
	health  health

	uploading atomic.Bool // a snapshot
}

// A session is this member's work on one chain.
type session struct {
	chain    string
	next     uint64 // the first entry that has not been shipped
	previous string // the name of the last log
	stop     context.CancelFunc
	work     sync.WaitGroup // snapshots and pruning
}

// NewShipper returns a shipper for a member that appends to a tail.
func NewShipper(config Config, member Member, entries *tail.Tail) *Shipper {
	return &Shipper{config: config, member: member, tail: entries}
}

// Run works until the context ends. Then it ships what is left, for at most grace.
func (s *Shipper) Run(ctx context.Context, grace time.Duration) {
	tick := time.NewTicker(s.config.LogInterval)
	defer tick.Stop()
	defer s.endSession()
	for ctx.Err() == nil {
		s.step(ctx)
		select {
		case <-tick.C:
		case <-s.tail.Filling():
		case <-ctx.Done():
		}
	}
	if s.session != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		defer cancel()
		s.report(last, logTask, s.shipLogs(last))
	}
}

func (s *Shipper) step(ctx context.Context) {
	if s.member.Leader() == s.member.ID() {
		s.health.lead(time.Now())
		s.report(ctx, logTask, s.ship(ctx))
		return
	}
	if s.session != nil { // all that was applied is committed, and there may be no next leader
		s.report(ctx, logTask, s.shipLogs(ctx))
	}
	s.endSession()
	s.health.follow()
	shipped := time.Now().Add(-logTimeout - 2*s.config.LogInterval) // by a leader that is well
	s.tail.Release(func(e tail.Entry) bool { return e.Time.Before(shipped) })
}

func (s *Shipper) ship(ctx context.Context) error {
	if s.member.StoreID() == 0 {
		return nil // the status shows the lag if this lasts
	}
	if s.session != nil && !s.has(s.session.next) {
		if s.uploading.Load() { // or no snapshot would ever finish while the writes go on
			return errors.New("the target is too slow for the writes")
		}
		s.config.Log.Warn("the backup has fallen too far behind: it starts a new chain with a snapshot")
		s.endSession()
	}
	if s.session == nil {
		if err := s.startSession(ctx); err != nil {
			return err
		}
	}
	return s.shipLogs(ctx)
}

func (s *Shipper) has(index uint64) bool {
	_, ok := s.tail.From(index, 0)
	return ok
}

// startSession continues the store's newest chain if that ends with an entry that this member
// has, and otherwise starts a new one.
func (s *Shipper) startSession(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	chains, err := List(listing, s.config.Store)
	if err != nil {
		return err
	}
	if s.member.Leader() != s.member.ID() {
		return errors.New("this member is no longer the leader")
	}
	next := &session{chain: catalog.ChainName(time.Now(), s.member.StoreID()), next: s.tail.Newest()}
	var snapshot *catalog.Object
	if c := s.continuable(chains); c != nil {
		last := c.Logs[len(c.Logs)-1]
		next.chain, next.next, next.previous = c.Name, last.Last+1, last.Name()
		snapshot = &c.Snapshots[len(c.Snapshots)-1]
		s.health.shipped(last)
	}
	s.health.begin(snapshot)
	s.config.Log.WithField("chain", next.chain).WithField("continued", snapshot != nil).Info("this member takes the backups")
	var work context.Context
	work, next.stop = context.WithCancel(ctx)
	next.work.Go(func() { s.maintain(work, next.chain, snapshot) })
	s.session = next
	return nil
}

func (s *Shipper) continuable(chains []*catalog.Chain) *catalog.Chain {
	var newest *catalog.Chain
	for _, c := range chains {
		hasLaterLog := len(c.Logs) > 0 && (newest == nil || c.Logs[len(c.Logs)-1].Last >= newest.Logs[len(newest.Logs)-1].Last)
		if c.Store == s.member.StoreID() && hasLaterLog {
			newest = c
		}
	}
	if newest == nil || len(newest.Snapshots) == 0 {
		return nil
	}
	last := newest.Logs[len(newest.Logs)-1]
	_, beyondGap := newest.After(newest.Snapshots[len(newest.Snapshots)-1].Last)
	own, _ := s.tail.From(last.Last, 0)
	sameHistory := len(own) == 1 && mark(own[0]) == last.Mark
	if beyondGap != nil || !sameHistory || last.Encrypted != s.encrypts() {
		return nil
	}
	return newest
}

func (s *Shipper) encrypts() bool { return len(s.config.Recipients) > 0 }

func (s *Shipper) endSession() {
	if s.session != nil {
		s.session.stop()
		s.session.work.Wait()
		s.session = nil
	}
}

// shipLogs ships what has been applied by now, and goes on while the tail is filling.
func (s *Shipper) shipLogs(ctx context.Context) error {
	for newest := s.tail.Newest(); s.session.next <= newest || s.tail.Large(); {
		entries, ok := s.tail.From(s.session.next, maxLogBytes)
		if !ok {
			return fmt.Errorf("entry %d was dropped before it could be shipped", s.session.next)
		}
		if len(entries) == 0 {
			return nil
		}
		s.health.pending(entries[0].Time)
		if err := s.shipLog(ctx, entries); err != nil {
			return err
		}
		s.tail.Release(func(e tail.Entry) bool { return e.Index < s.session.next })
	}
	return nil
}

func (s *Shipper) shipLog(ctx context.Context, entries []tail.Entry) (err error) {
	if s.encoder == nil {
		if s.encoder, err = newEncoder(); err != nil {
			return err
		}
	}
	last := entries[len(entries)-1]
	o := catalog.Object{
		Chain: s.session.chain, Kind: catalog.Log, First: entries[0].Index, Last: last.Index,
		Revision: last.Revision, Time: last.Time, Mark: mark(last), Encrypted: s.encrypts(),
	}
	var sealed bytes.Buffer
	h := header{Name: o.Name(), Previous: s.session.previous}
	err = seal(&sealed, s.encoder, s.config.Recipients, h, func(w io.Writer) error { return writeEntries(w, entries) })
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := s.config.Store.Put(ctx, o.Name(), bytes.NewReader(sealed.Bytes()), int64(sealed.Len())); err != nil {
		return fmt.Errorf("cannot store the log: %w", err)
	}
	s.session.next, s.session.previous = o.Last+1, o.Name()
	s.health.shipped(o)
	return nil
}
