package v2store

import (
	"bytes"
	"iter"
	"strings"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// An Action is what a v2 client is told that happened. What v3 did is a Set or a Delete.
type Action byte

// The actions. The note of a version holds the number: it must stay as it is.
const (
	ActionGet Action = iota
	ActionSet
	ActionCreate
	ActionUpdate
	ActionSwap
	ActionDelete
	ActionCompareDelete
	ActionExpire
)

func (a Action) String() string {
	return [...]string{"get", "set", "create", "update", "compareAndSwap", "delete", "compareAndDelete", "expire"}[a&7]
}

func (a Action) deletes() bool { return a >= ActionDelete }

// A note is what v2 knows of a change and v3 does not: the action, and since which revision
// the node is there, for a set makes a new node where v3 only sees a new version. Versions
// without one were made by v3, or by a write of v2 that was about another node.
type note int64

func newNote(created int64, action Action, refresh bool) note {
	n := note(created<<4) | note(action)
	if refresh {
		n |= 8
	}
	return n
}

func (n note) created() int64 { return int64(n >> 4) }
func (n note) refresh() bool  { return n&8 != 0 }
func (n note) action() Action { return Action(n & 7) }

func created(v *mvcc.Version) int64 {
	if n := note(v.Note); n != 0 {
		return n.created()
	}
	return v.Create
}

// An Event is one change of one node.
type Event struct {
	Action Action
	node   Node
	prev   Node // its v is nil when there was none, or its version is compacted
}

// New says whether the event brought a node into being.
func (e *Event) New() bool { return e.prev.v == nil && !e.Action.deletes() }

// Size returns the bytes of the key and value that the event wrote.
func (e *Event) Size() int { return e.node.v.Size() }

// newEvent makes an event of the first change in a group, which is the rest of its revision.
func newEvent(group []*mvcc.Version, path []byte, dir bool) Event {
	v := group[0]
	n := note(v.Note)
	e := Event{Action: n.action(), node: Node{Dir: dir, path: path, v: v}, prev: Node{Dir: dir, path: path, v: v.Prev()}}
	switch {
	case n == 0 && v.Deleted():
		e.Action = ActionDelete
	case n == 0:
		e.Action = ActionSet
	case dir && e.Action.deletes() && !v.Deleted(): // there had been no marker
		e.prev.v = v
	case dir && e.prev.v == nil && len(group) > 1 && bytes.Equal(group[1].Key(), path): // in the place of a file
		e.prev = Node{path: path, v: group[1].Prev()}
	}
	return e
}

// place returns which node a key is about, if it is one.
func place(key []byte) (path []byte, dir, ok bool) {
	if rest, ok := bytes.CutPrefix(key, []byte(marker)); ok {
		return bytes.TrimSuffix(rest, []byte("/")), true, true
	}
	return key, false, len(key) > 0 && key[0] == '/'
}

// A Watch is what somebody waits for: changes of the node at a clean path, or also of those
// below it.
type Watch struct {
	Path      string
	Recursive bool
}

// wants says whether the watch is for a change at path. Who waits for a node learns that a
// directory above was deleted; hidden nodes are seen only by those who name them.
func (w Watch) wants(path []byte, gone bool) bool {
	if string(path) == w.Path {
		return true
	}
	if len(path) < len(w.Path) {
		return gone && w.Path[len(path)] == '/' && strings.HasPrefix(w.Path, string(path))
	}
	return w.Recursive && string(path[:len(w.Path)]) == w.Path && path[len(w.Path)] == '/' && !bytes.Contains(path[len(w.Path):], []byte("/_"))
}

// Ranges returns where the keys are whose changes can be events of the watch: those of the
// node, of the nodes below, and the markers of the directories above.
func (w Watch) Ranges() [][2][]byte {
	var ranges [][2][]byte
	add := func(from, to []byte) { ranges = append(ranges, [2][]byte{from, to}) }
	if w.Path != "" {
		add(only(w.Path))
		add(only(marker + w.Path + "/"))
	}
	if w.Recursive {
		for _, space := range []string{marker, ""} {
			prefix := []byte(space + w.Path + "/")
			add(prefix, after(prefix))
		}
	}
	for i := strings.LastIndexByte(w.Path, '/'); i > 0; i = strings.LastIndexByte(w.Path[:i], '/') {
		add(only(marker + w.Path[:i] + "/"))
	}
	return ranges
}

// Events iterates over the events that the watch is for. The changes are whole revisions.
func (w Watch) Events(changes []*mvcc.Version) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for i := 0; i < len(changes); {
			rev, v2 := changes[i].Mod, changes[i].Note != 0
			for ; i < len(changes) && changes[i].Mod == rev; i++ {
				v := changes[i]
				n := note(v.Note)
				path, dir, ok := place(v.Key())
				if !ok || dir && !v2 || v2 && n == 0 || n.refresh() || !w.wants(path, dir && n.action().deletes()) {
					continue
				}
				if !yield(newEvent(changes[i:], path, dir)) {
					return
				}
			}
		}
	}
}
