package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// A Member is the store that is backed up.
type Member interface {
	ID() uint64
	Leader() uint64
	StoreID() uint64 // 0 while the members have not agreed on it
	DiskLow() bool
	Read(context.Context) (*mvcc.View, error)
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
	Damage      func() error // tells what keeps the member from taking a snapshot; may be nil
	// IsRemote says that Store is another party's, as a bucket is. It then needs Recipients; see checkEncryption.
	IsRemote bool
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

	started   time.Time
	uploading atomic.Bool // a snapshot
	refused   atomic.Bool // the target did not take the last log
}

// NewShipper returns a shipper for a member that appends to a tail.
func NewShipper(config Config, member Member, entries *tail.Tail) *Shipper {
	return &Shipper{config: config, member: member, tail: entries, started: time.Now()}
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
		case d := <-s.tail.Demands():
			s.pass(ctx, d)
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
}

var errInterrupted = errors.New("the backup was interrupted; try again")

// pass ships the log, and hands a demand to the goroutine that takes snapshots.
func (s *Shipper) pass(ctx context.Context, d tail.Demand) {
	if s.member.Leader() != s.member.ID() {
		d.Answer(0, errDeposed)
		return
	}
	s.health.lead(time.Now())
	err := s.ship(ctx)
	s.report(ctx, logTask, err)
	if err != nil || s.session == nil {
		d.Answer(0, cmp.Or(err, errors.New("the members have not agreed on a store ID yet")))
		return
	}
	select {
	case s.session.demands <- d:
	default:
		d.Answer(0, errors.New("too many backups have been asked for already"))
	}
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
		if err := s.shipLog(ctx, steady(entries, s.session.clock)); err != nil {
			return err
		}
	}
	return nil
}

// steady returns the first entries, as long as the clock has not gone back. The first one after it
// has is alone. So the names of the logs show every range of times that the clock has passed.
func steady(entries []tail.Entry, clock int64) []tail.Entry {
	for i, e := range entries {
		if e.Time.UnixNano() < clock {
			return entries[:max(i, 1)]
		}
		clock = e.Time.UnixNano()
	}
	return entries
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
	err = s.config.Store.Put(ctx, o.Name(), bytes.NewReader(sealed.Bytes()), int64(sealed.Len()))
	s.refused.Store(err != nil)
	if err != nil {
		return fmt.Errorf("cannot store the log: %w", err)
	}
	s.session.next, s.session.previous, s.session.clock = o.Last+1, o.Name(), o.Time.UnixNano()
	s.shipped(o)
	return nil
}

// shipped lets the tail go. The member tells its followers, which then do the same.
func (s *Shipper) shipped(log catalog.Object) {
	s.tail.Release(log.Last)
	s.health.shipped(log)
}
