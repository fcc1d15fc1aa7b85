// Package backend is the store's own file: everything that was applied, up to an index of
// the replicated log. It is a bbolt database with the buckets and encodings of etcd 3.6, so
// that etcd's tools read it and its files can be taken over. The index of the store
// lives in memory (package mvcc), and reads come here only for values that are not cached.
package backend

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A Bucket is one of etcd's (server/storage/schema).
type Bucket string

// The buckets and what their keys are.
const (
	Keys    Bucket = "key"             // revision; see Revision
	Meta    Bucket = "meta"            // see the names below
	Leases  Bucket = "lease"           // id, big endian
	Alarms  Bucket = "alarm"           // an AlarmMember as protocol buffer, no value
	Auth    Bucket = "auth"            // see the names below
	Users   Bucket = "authUsers"       // name
	Roles   Bucket = "authRoles"       // name
	Cluster Bucket = "cluster"         // clusterVersion, downgrade
	Members Bucket = "members"         // id in hexadecimal
	Removed Bucket = "members_removed" // id in hexadecimal
)

// Labels is kvd's own bucket, which is there only in a store with backups. Package tail encodes it.
const Labels Bucket = "coreboxLabels"

var buckets = []Bucket{Keys, Meta, Leases, Alarms, Auth, Users, Roles, Cluster, Members, Removed}

// Names in the bucket Meta. Numbers are big endian.
const (
	MetaIndex            = "consistent_index"    // last applied entry
	MetaTerm             = "term"                // its term
	MetaConfState        = "confState"           // raftpb.ConfState as JSON
	MetaScheduledCompact = "scheduledCompactRev" // a Revision
	MetaFinishedCompact  = "finishedCompactRev"  // a Revision
	MetaStorageVersion   = "storageVersion"      // StorageVersion
)

// Names in the bucket Auth.
const (
	AuthEnabled  = "authEnabled"  // one byte, 1 or 0
	AuthRevision = "authRevision" // big endian
)

// StorageVersion is the version of etcd whose schema the file has.
const StorageVersion = "3.6.0"

// A Backend is the open file.
type Backend struct {
	path    string
	write   sync.Mutex     // held by whoever changes the file or replaces it
	copy    *fresh         // of the file; nil but for the time of Defragment
	mu      sync.RWMutex   // of db, held for moments only
	db      *file          // nil when closed
	retired sync.WaitGroup // replaced files that somebody still reads
	sums    sums
	scans   atomic.Int32 // see scanning
	values  *values      // nil if all are in memory
	encoded sync.Pool    // of *[]byte, for the versions of a commit
	used    atomic.Int64 // bytes of the pages that hold data

	defragment sync.Mutex      // held by Defragment
	unlinked   error           // why db is no longer the file at path; protected by write
	closed     bool            // protected by write
	keeper     *keeper         // nil without a manifest; protected by write
	loaded     []*mvcc.Version // by OpenCached or Examine, for the next Load

	damage     atomic.Pointer[error]   // see note
	found      func(error)             // see OnDamage; may be nil
	isLastCopy func() bool             // may be nil, for always
	survey     atomic.Pointer[survey]  // nil until a damaged file has been searched
	remains    atomic.Pointer[remains] // in place of db, if the file was opened damaged

	borrow func(*mvcc.Version) ([]byte, error) // see Borrow; may be nil
}

func options() *bbolt.Options {
	return &bbolt.Options{Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
}

// ErrDamaged says that the file is not what was written.
var ErrDamaged = errors.New("the database file is corrupt")

func damaged(err error) error {
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// Read opens a store's file to read it. One that was cut short is refused here: bbolt would
// crash on the first page that is missing.
func Read(path string) (*bbolt.DB, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if err := checkMeta(path); err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", path, err)
	}
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", path, damaged(err))
	}
	err = db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return fmt.Errorf("cannot read %s: %w: it is truncated to %d of %d bytes", path, ErrDamaged, info.Size(), tx.Size())
		}
		return nil
	})
	if err != nil {
		db.Close()
		return nil, err
	}
	return db, nil
}

// OpenReadOnly opens a file that must not change, such as a snapshot with its checksum. Nothing
// can be committed.
func OpenReadOnly(path string) (*Backend, error) {
	if err := Check(path); err != nil {
		return nil, err
	}
	db, err := Read(path)
	if err != nil {
		return nil, err
	}
	f, err := newFile(db)
	if err != nil {
		return nil, err
	}
	b := &Backend{path: path, db: f}
	b.measure()
	return b, nil
}

// Open opens or makes the file at path. Only one process can have it open.
// It refuses what Check refuses.
func Open(path string) (*Backend, error) { return (&Backend{path: path}).open(nil) }

// OpenCached is Open and Cache. It reads the file only once for its check and the first Load, before
// which nothing may be committed.
func OpenCached(path string, small, large int64) (*Backend, error) {
	b := &Backend{path: path}
	b.Cache(small, large)
	return b.open(b.collector(&b.loaded))
}

func errInUse(path string) error {
	return fmt.Errorf("cannot open %s: it is in use by another process", path)
}

func (b *Backend) open(visit visitor) (_ *Backend, err error) {
	var found inspection
	if info, missing := os.Stat(b.path); missing == nil && info.Size() > 0 {
		found, err = inspect(b.path, visit)
		if errors.Is(err, bbolt.ErrTimeout) {
			return nil, errInUse(b.path)
		}
		if err != nil {
			return nil, err
		}
		found.addFreelist(b.path)
	}
	b.db, err = openFile(b.path)
	if errors.Is(err, bbolt.ErrTimeout) {
		return nil, errInUse(b.path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", b.path, err)
	}
	os.Remove(b.path + unfinished) // the process was killed meanwhile
	if b.prepared() {
		b.measure()
		return b, nil
	}
	if err := adopt(b.db, found.sum); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot prepare %s: %w", b.path, err), b.db.close())
	}
	b.measure()
	return b, nil
}

// openFile opens a file to write it.
func openFile(path string) (*file, error) {
	db, err := openMapped(path)
	if err != nil {
		return nil, err
	}
	f, err := newFile(db)
	if err != nil {
		return nil, err
	}
	if meta, _ := pages.ReadMeta(f.raw, f.pageSize); meta != nil { // or begin reports it
		f.lastTx.Store(int64(meta.Tx()))
	}
	return f, nil
}

// prepared says whether the file has all buckets and a current checksum: then Open need not write.
func (b *Backend) prepared() (yes bool) {
	b.view(func(tx *bbolt.Tx) error {
		missing := func(name Bucket) bool { return tx.Bucket([]byte(name)) == nil }
		forget(tx)
		yes = wroteLast(tx) && !slices.ContainsFunc(buckets, missing) && string(tx.Bucket([]byte(Meta)).Get([]byte(MetaStorageVersion))) == StorageVersion
		return nil
	})
	return yes
}

// Commit writes a batch, which is everything up to the log's entry index of the given term.
// When it returns nil, all of it is on the disk; otherwise nothing is. After ENOSPC it may be tried
// again. A file that is known to be damaged takes nothing.
func (b *Backend) Commit(batch *Batch, index, term uint64) error {
	b.write.Lock()
	defer b.write.Unlock()
	if b.unlinked != nil { // the log would forget entries that the next start needs
		return b.unlinked
	}
	if err := b.Damage(); err != nil {
		return err
	}
	defer b.measure()
	b.values.retire(batch)
	buffer, _ := b.encoded.Get().(*[]byte)
	changes, buffer := batch.encode(buffer)
	defer b.encoded.Put(buffer) // bbolt needs it until the commit
	changes = append(changes, change{Meta, []byte(MetaIndex), bigEndian(index)}, change{Meta, []byte(MetaTerm), bigEndian(term)})
	if nearlyFull(b.db.raw, batch.bytes()) { // if a write fails, bbolt follows every link, and a broken one ends the process
		if err := b.Verify(context.Background()); err != nil {
			return err
		}
	}
	var sum uint64
	err := update(b.db, func(w *writer) error {
		if err := w.checkStored(batch.deleted); err != nil {
			return err
		}
		err := w.apply(changes...)
		sum = w.sum
		return err
	})
	if errors.Is(err, syscall.ENOSPC) {
		b.shrink()
	}
	if err != nil {
		return b.note(fmt.Errorf("cannot write %s: %w", b.path, err))
	}
	b.noteCommit(changes, sum)
	b.copy.forgets(batch)
	b.values.stored(batch)
	return nil
}

// shrink gives back the space that a failed commit has taken behind the last page. The log needs it
// for the deletions that make the next commit fit.
func (b *Backend) shrink() {
	_ = b.view(func(tx *bbolt.Tx) error { return os.Truncate(b.path, tx.Size()) }) // or the file stays as it is
}

func bigEndian(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// Index returns the last entry of the log that the file holds, and its term; 0 in a new one.
func (b *Backend) Index() (index, term uint64) {
	return number(b.Get(Meta, MetaIndex)), number(b.Get(Meta, MetaTerm))
}

func number(data []byte) uint64 {
	if len(data) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(data)
}

// Get returns a copy of a value, or nil.
func (b *Backend) Get(bucket Bucket, key string) []byte {
	if r := b.remains.Load(); r != nil {
		return slices.Clone(r.records[bucket][key])
	}
	var value []byte
	b.view(func(tx *bbolt.Tx) error {
		v, err := get(tx.Bucket([]byte(bucket)), []byte(key))
		if v != nil {
			value = append([]byte{}, v...)
		}
		return err
	})
	return value
}

// Each calls visit for all of a bucket, in order. The slices are valid only during the call.
func (b *Backend) Each(bucket Bucket, visit func(key, value []byte) error) error {
	if r := b.remains.Load(); r != nil && bucket != Keys {
		return r.each(bucket, visit)
	}
	if bucket == Keys {
		defer b.scanning()()
	}
	err := b.view(func(tx *bbolt.Tx) error {
		records := tx.Bucket([]byte(bucket))
		if bucket == Labels && records == nil {
			return nil
		}
		if bucket == Keys { // see links.go
			return records.ForEach(visit)
		}
		if err := checkTree(records); err != nil {
			return err
		}
		return records.ForEach(visit)
	})
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", b.path, err)
	}
	return nil
}

// Size returns the bytes of the file, and of those the ones in use.
func (b *Backend) Size() (file, used int64) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.db == nil && b.remains.Load() == nil {
		return 0, 0
	}
	info, err := os.Stat(b.path)
	if err != nil {
		return 0, 0
	}
	return info.Size(), b.used.Load()
}

// measure notes what is in use after a write. Pages that wait to be reused do not count, nor
// does the end of the file that bbolt has allocated ahead.
func (b *Backend) measure() {
	_ = b.view(func(tx *bbolt.Tx) error { // fails only when the file is closed
		stats := tx.DB().Stats()
		b.used.Store(tx.Size() - int64(stats.FreePageN+stats.PendingPageN)*int64(tx.DB().Info().PageSize))
		return nil
	})
}

// begin starts reading the file as it is now. Writers go on meanwhile, and so does whoever
// replaces the file.
func (b *Backend) begin() (tx *bbolt.Tx, end func() error, err error) {
	_, tx, end, err = b.beginFile()
	return tx, end, err
}

func (b *Backend) beginFile() (db *file, tx *bbolt.Tx, end func() error, err error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	db = b.db
	if db == nil && b.remains.Load() != nil {
		return nil, nil, nil, b.Damage()
	}
	if db == nil {
		return nil, nil, nil, bbolt.ErrDatabaseNotOpen
	}
	if tx, err = db.begin(false); err != nil {
		return nil, nil, nil, b.note(err)
	}
	db.readers.Add(1)
	return db, tx, func() error {
		defer db.readers.Done()
		return tx.Rollback()
	}, nil
}

func (b *Backend) view(f func(*bbolt.Tx) error) error {
	tx, end, err := b.begin()
	if err != nil {
		return err
	}
	defer end()
	return b.note(guarded(func() error { return f(tx) }))
}

// noteFree writes which pages are free, for the next Open.
func noteFree(db *file) error {
	db.NoFreelistSync = false
	return update(db, func(*writer) error { return nil })
}

// Close closes the file, when the last one has read it.
func (b *Backend) Close() error {
	b.closeManifest()
	b.write.Lock()
	defer b.write.Unlock()
	b.closed = true
	b.dropDamage()
	b.mu.Lock()
	db := b.db
	b.db, b.copy = nil, nil
	b.mu.Unlock()
	b.values.close()
	b.retired.Wait()
	if db == nil {
		return nil
	}
	if db.IsReadOnly() || b.Damage() != nil || nearlyFull(db.raw, 0) {
		return db.close()
	}
	return errors.Join(noteFree(db), db.close())
}
