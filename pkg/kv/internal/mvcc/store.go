package mvcc

import (
	"slices"
	"sync/atomic"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// A Store holds the newest View and is changed by one writer.
type Store struct {
	view atomic.Pointer[View]

	// The writer's:
	bytes  int64                // see Footprint
	index  int64                // see IndexFootprint
	newest *View                // without what edit has more, when ahead
	edit   *tree.Edit[*Version] // of all BeginPut since the last Begin; may be nil
	ahead  bool
	held   bool // readers see nothing new until Publish
}

// New returns an empty store. Its revision is 1, as etcd's is, so that 0 can mean "none".
func New() *Store {
	s := &Store{}
	s.commit(&View{Rev: 1, floor: new(floor)})
	return s
}

// Load returns a store with versions, which are in the order of their revisions, up to
// revision rev, as a compaction at compacted left them.
func Load(versions []*Version, rev, compacted int64) *Store {
	s := &Store{}
	view := &View{Rev: rev, Compacted: compacted, keys: index(versions), floor: new(floor)}
	view.floor.Store(compacted)
	s.count(versions, 1)
	i, _ := slices.BinarySearchFunc(versions, compacted, func(v *Version, rev int64) int {
		if v.Mod < rev {
			return -1
		}
		return 1
	})
	view.changes = slices.Clone(versions[i:])
	if lacksChanges(view.changes, compacted) {
		view.floor.incomplete = compacted
	}
	s.commit(view)
	return s
}

// Revision returns Newest().Rev, and costs less. Only the writer may call it.
func (s *Store) Revision() int64 { return s.newest.Rev }

// Footprint estimates the bytes of memory that all versions take. Only the writer may call it.
func (s *Store) Footprint() int64 { return s.bytes }

// IndexFootprint is Footprint without the values that a Cache may take out of memory.
func (s *Store) IndexFootprint() int64 { return s.index }

func (s *Store) count(versions []*Version, sign int64) {
	const overhead = 160 // the Version, its entry in the tree, and that in the list of changes
	for _, v := range versions {
		s.bytes += sign * (int64(v.Size()) + overhead)
		s.index += sign * (int64(v.keyLen) + overhead)
		if v.size <= maxInline {
			s.index += sign * int64(v.size)
		}
	}
}

// link makes v the newest version of its key and returns the one before.
func link(keys *tree.Edit[*Version], v *Version) *Version {
	prev, _ := keys.Get(v.Key())
	v.prev.Store(prev)
	keys.Set(v.Key(), v, v.weight())
	return prev
}

// weight is what v counts in the tree when it is the newest version.
func (v *Version) weight() int32 {
	if v.Deleted() {
		return 0
	}
	return 1
}

// View returns the store as readers see it now.
func (s *Store) View() *View { return s.view.Load() }

// Newest returns the store as the writer sees it, who alone may call it.
func (s *Store) Newest() *View {
	if s.ahead {
		all := *s.newest
		all.keys = s.edit.Tree()
		s.newest, s.ahead = &all, false
	}
	return s.newest
}

// Latest returns a key as the writer sees it, or nil. Unlike Newest, it lets the puts of a batch
// go on sharing their edit.
func (s *Store) Latest(key []byte) *Version {
	var v *Version
	if s.edit != nil {
		v, _ = s.edit.Get(key)
	} else {
		v, _ = s.newest.keys.Get(key)
	}
	if v == nil || v.Deleted() {
		return nil
	}
	return v
}

// Hold keeps what is committed from the readers until Publish. Many small transactions cost
// less together, for nobody can look at the states in between.
func (s *Store) Hold() { s.held = true }

// Publish ends Hold.
func (s *Store) Publish() {
	s.held = false
	s.view.Store(s.Newest())
}

// commit takes a new state.
func (s *Store) commit(view *View) {
	s.newest, s.edit, s.ahead = view, nil, false
	if !s.held {
		s.view.Store(view)
	}
}

// A Txn is one transaction: it takes one revision, however many keys it changes, or none
// when it changes nothing.
type Txn struct {
	store   *Store
	base    *View
	keys    *tree.Edit[*Version]
	changes []*Version
	put     bool // keys is the store's own
}

// Begin starts a transaction. There may be only one at a time.
func (s *Store) Begin() *Txn {
	base := s.Newest()
	return &Txn{store: s, base: base, keys: base.keys.Edit()}
}

// BeginPut is Begin for a transaction that only puts, and costs less. It has to end with Commit
// or Undo.
func (s *Store) BeginPut() *Txn {
	if s.edit == nil {
		s.edit = s.newest.keys.Edit()
	}
	return &Txn{store: s, base: s.newest, keys: s.edit, put: true}
}

// Undo takes back what a BeginPut has led to.
func (t *Txn) Undo() {
	for _, v := range slices.Backward(t.changes) {
		if old := v.prev.Load(); old != nil {
			t.keys.Set(old.Key(), old, old.weight())
		} else {
			t.keys.Delete(v.Key())
		}
	}
	t.changes = nil
}

// Rev returns the revision that the next change of the transaction gets.
func (t *Txn) Rev() int64 { return t.base.Rev + 1 }

// View returns the store with the changes so far. What it says of itself is Rev without
// changes, and the transaction's own revision with them.
func (t *Txn) View() *View {
	if len(t.changes) == 0 {
		return t.store.Newest()
	}
	return &View{Rev: t.Rev(), Compacted: t.base.Compacted, keys: t.keys.Tree(), changes: t.base.changes, floor: t.base.floor}
}

// Put sets key to value, under a lease or 0, and returns the version before, or nil. Both
// slices are copied.
func (t *Txn) Put(key, value []byte, lease int64) (prev *Version) {
	create, count := t.Rev(), int64(1)
	old, ok := t.keys.Get(key)
	if ok && !old.Deleted() {
		create, count = old.Create, old.Count+1
	}
	v := NewVersion(key, value, create, t.Rev(), int32(len(t.changes)), count, lease)
	v.prev.Store(old)
	t.keys.Set(v.Key(), v, v.weight())
	t.changes = append(t.changes, v)
	return v.Prev()
}

// Delete removes the keys in [from, to) and returns what they were. A nil to is after all
// keys; one key alone is the range up to the key with a zero byte behind it.
func (t *Txn) Delete(from, to []byte) []*Version {
	var deleted []*Version
	for it := range t.keys.Tree().Live(from, to) {
		deleted = append(deleted, it.Value)
	}
	for _, old := range deleted {
		v := NewVersion(old.Key(), nil, 0, t.Rev(), int32(len(t.changes)), 0, 0)
		link(t.keys, v)
		t.changes = append(t.changes, v)
	}
	return deleted
}

// Note sets the note of the newest change, of which there must be one.
func (t *Txn) Note(note int64) { t.changes[len(t.changes)-1].Note = note }

// Changes returns what the transaction has changed so far, in order. It must not be changed.
func (t *Txn) Changes() []*Version { return t.changes }

// Commit makes the changes visible, all at once, and returns them.
func (t *Txn) Commit() []*Version {
	if len(t.changes) == 0 {
		return nil
	}
	t.store.count(t.changes, 1)
	next := &View{
		Rev: t.Rev(), Compacted: t.base.Compacted, keys: t.base.keys, floor: t.base.floor,
		// Readers of older views see the same array, but not so far.
		changes: append(t.base.changes, t.changes...),
	}
	if t.put && t.store.held {
		t.store.newest, t.store.ahead = next, true
		return t.changes
	}
	next.keys = t.keys.Tree()
	t.store.commit(next)
	return t.changes
}

// Compact forgets the versions that were superseded at or before rev, and returns them: for
// the disk. Reads and watches from rev on go on as before.
func (s *Store) Compact(rev int64) ([]*Version, error) {
	base := s.Newest()
	if rev <= base.Compacted {
		return nil, ErrCompacted
	}
	if rev > base.Rev {
		return nil, ErrFutureRev
	}
	base.floor.Store(rev)
	var gone []*Version
	keys := base.keys.Edit()
	i := 0
	for ; i < len(base.changes) && base.changes[i].Mod <= rev; i++ {
		newest, ok := keys.Get(base.changes[i].Key())
		if !ok {
			continue // its key is gone altogether
		}
		keep := newest.at(rev)
		if keep == nil {
			continue
		}
		for old := keep.prev.Swap(nil); old != nil; old = old.prev.Swap(nil) {
			gone = append(gone, old)
		}
		// A deletion at rev itself stays until the next compaction, for a watch that starts there.
		if keep.Deleted() && keep == newest && keep.Mod < rev {
			gone = append(gone, keep)
			keys.Delete(keep.Key())
		}
	}
	// The changes of revision rev itself stay: a watch may start there.
	first := i
	for first > 0 && base.changes[first-1].Mod == rev {
		first--
	}
	s.commit(&View{Rev: base.Rev, Compacted: rev, keys: keys.Tree(), changes: slices.Clone(base.changes[first:]), floor: base.floor})
	s.count(gone, -1)
	return gone, nil
}
