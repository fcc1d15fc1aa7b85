package backup

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// A session is this member's work on one chain.
type session struct {
	store    uint64
	chain    string
	next     uint64           // the first entry that has not been shipped
	previous string           // the name of the last log
	clock    int64            // the time of the last shipped entry, in nanoseconds since 1970
	demands  chan tail.Demand // for a snapshot now
	stop     context.CancelFunc
	work     sync.WaitGroup // snapshots and pruning
}

var errDeposed = errors.New("this member is no longer the leader")

// startSession continues the store's newest chain if that ends with an entry that this member
// has, and otherwise starts a new one.
func (s *Shipper) startSession(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, err := List(listing, s.config.Store)
	if err != nil {
		return err
	}
	if _, err := s.member.Read(listing); err != nil { // now it has applied all that anybody had shipped
		return fmt.Errorf("cannot confirm the leadership: %w", err)
	}
	if s.member.Leader() != s.member.ID() {
		return errDeposed
	}
	store, history := s.ownHistory(all)
	if err := s.checkEncryption(history); err != nil {
		return err
	}
	next := &session{
		store: store, chain: catalog.ChainName(time.Now(), store), next: s.firstEntry(history),
		clock: math.MaxInt64, demands: make(chan tail.Demand, 16),
	}
	var snapshot *catalog.Object
	if c := s.continuable(history); c != nil {
		last := c.Logs[len(c.Logs)-1]
		next.chain, next.next, next.previous = c.Name, last.Last+1, last.Name()
		snapshot = &c.Snapshots[len(c.Snapshots)-1]
		s.shipped(last)
	}
	if snapshot == nil && s.config.Damage != nil && s.config.Damage() != nil { // the chain would hide the usable ones
		return fmt.Errorf("cannot start a new chain: %w", s.config.Damage())
	}
	s.health.begin(snapshot)
	s.config.Log.WithField("chain", next.chain).WithField("continued", snapshot != nil).Info("this member takes the backups")
	var work context.Context
	work, next.stop = context.WithCancel(ctx)
	next.work.Go(func() { s.maintain(work, next, snapshot) })
	s.session = next
	return nil
}

var errUnencrypted = errors.New("cannot send the store's keys and secrets to a bucket unencrypted: " +
	"set --backup-recipients, or KVD_BACKUP_RECIPIENTS, to a public key from age-keygen")

// checkEncryption lets no unencrypted backups begin in a remote target. If the newest backup of this store there is unencrypted,
// they go on: stopping them would leave the store without any. h is nil if the target has none of this store.
func (s *Shipper) checkEncryption(h *catalog.History) error {
	isRunning := h != nil && !h.End().Encrypted
	if s.exposesStore() && !isRunning {
		return errUnencrypted
	}
	return nil
}

func (s *Shipper) exposesStore() bool { return s.config.IsRemote && !s.encrypts() }

func (s *Shipper) endSession() {
	if s.session == nil {
		return
	}
	s.session.stop()
	s.session.work.Wait()
	for len(s.session.demands) > 0 {
		(<-s.session.demands).Answer(0, errInterrupted)
	}
	s.session = nil
}

// maxBranches is how many times a store can be set back and still find its backups.
const maxBranches = 100

// ownHistory returns the store ID for new backups, and the backups that it has, or nil.
//
// A store whose data directories were put back from a copy uses indexes again. Its backups would
// pass for older than those before the copy was put back, so it goes on under the next ID.
func (s *Shipper) ownHistory(all []*catalog.History) (uint64, *catalog.History) {
	store := s.member.StoreID()
	for id, n := store, 0; n < maxBranches; id, n = nextBranch(id), n+1 {
		if catalog.Find(all, id) != nil {
			store = id
		}
	}
	history := catalog.Find(all, store)
	if history == nil || !s.departsFrom(history) {
		return store, history
	}
	branch := nextBranch(store)
	s.config.Log.WithField("store-id", fmt.Sprintf("%x", branch)).Warn("the backups have writes that the store lacks, as after its data was put back from a copy: new backups get a new store ID")
	return branch, nil
}

func nextBranch(store uint64) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, store))
	return binary.BigEndian.Uint64(sum[:])
}

func (s *Shipper) departsFrom(h *catalog.History) bool {
	if h.End().Last > s.tail.Newest() {
		return true
	}
	if len(h.Logs) == 0 {
		return false
	}
	last := h.Logs[len(h.Logs)-1]
	own, ok := s.tail.At(last.Last)
	return ok && mark(own) != last.Mark
}

// firstEntry returns where the log of a new chain begins: with all that is not in the target yet,
// so that the points between two chains can be restored.
func (s *Shipper) firstEntry(h *catalog.History) uint64 {
	if h != nil && len(h.Logs) > 0 {
		next := h.Logs[len(h.Logs)-1].Last + 1
		if s.has(next) {
			return min(next, s.tail.Newest())
		}
	}
	if s.tail.Large() { // its oldest entries may be about to go
		return s.tail.Newest()
	}
	return s.tail.Oldest()
}

func (s *Shipper) continuable(h *catalog.History) *catalog.Chain {
	if h == nil || len(h.Logs) == 0 {
		return nil
	}
	last := h.Logs[len(h.Logs)-1]
	c := h.Chain(last)
	if len(c.Snapshots) == 0 {
		return nil
	}
	snapshot := c.Snapshots[len(c.Snapshots)-1]
	_, beyondGap := c.After(snapshot.Last)
	_, inTail := s.tail.At(last.Last)
	sameKeys := last.Encrypted == s.encrypts() && snapshot.Mark == s.keysMark(h.Store)
	if beyondGap != nil || !inTail || !sameKeys {
		return nil
	}
	return c
}

func (s *Shipper) encrypts() bool { return len(s.config.Recipients) > 0 }

// keysMark stands for the recipients in the name of a snapshot, and is 0 without any. An encrypted
// chain with the mark 0 is not continued.
func (s *Shipper) keysMark(store uint64) uint64 {
	if !s.encrypts() {
		return 0
	}
	keys := lists.Map(s.config.Recipients, func(r age.Recipient) string { return fmt.Sprint(r) }) // its public key
	slices.Sort(keys)
	sum := sha256.Sum256(fmt.Append(nil, store, slices.Compact(keys)))
	return binary.BigEndian.Uint64(sum[:]) | 1
}
