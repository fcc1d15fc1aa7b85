package v2store

import (
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// An Encoder writes answers as etcd's JSON. It writes a long list while it makes it.
type Encoder struct {
	W   io.Writer
	Now time.Time
	// Left returns the seconds that a lease of v3 has left, 0 when it is gone.
	Left func(lease int64) int64
	buf  []byte
	err  error
}

// flushSize is how much is written together.
const flushSize = 32 << 10

// Event writes one event and a newline.
func (e *Encoder) Event(event *Event) error {
	e.text(`{"action":"`, event.Action.String(), `","node":`)
	v := event.node.v
	if event.Action.deletes() {
		was := created(v)
		if was == 0 && event.prev.v != nil {
			was = created(event.prev.v)
		}
		e.begin(event.node.path, nil, event.node.Dir, 0)
		e.end(v.Mod, was)
	} else {
		e.begin(event.node.path, v, event.node.Dir, v.Lease)
		e.end(v.Mod, created(v))
	}
	if event.prev.v != nil {
		e.text(`,"prevNode":`)
		e.node(event.prev)
	}
	if note(v.Note).refresh() {
		e.text(`,"refresh":true`)
	}
	return e.finish()
}

// Action writes the event without its nodes.
func (e *Encoder) Action(event *Event) error {
	e.text(`{"action":"`, event.Action.String(), `"`)
	return e.finish()
}

// Get writes a node, of a directory also the nodes in it, those of all levels when recursive.
func (e *Encoder) Get(view *mvcc.View, n Node, recursive bool) error {
	e.text(`{"action":"get","node":`)
	e.tree(view, n, recursive, true)
	return e.finish()
}

func (e *Encoder) finish() error {
	e.text("}\n")
	e.flush()
	return e.err
}

func (e *Encoder) flush() {
	if e.err == nil {
		_, e.err = e.W.Write(e.buf)
	}
	e.buf = e.buf[:0]
}

func (e *Encoder) node(n Node) { e.tree(nil, n, false, false) }

func (e *Encoder) tree(view *mvcc.View, n Node, recursive, list bool) {
	if n.v == nil {
		e.begin([]byte("/"), nil, true, 0)
	} else {
		e.begin(n.path, n.v, n.Dir, n.lease())
	}
	if n.Dir && list {
		separator := `,"nodes":[`
		for _, child := range children(view, n.path) {
			e.text(separator)
			separator = ","
			if len(e.buf) > flushSize { // BEFORE descending: a chain of directories can be long
				e.flush()
			}
			if e.err != nil {
				return
			}
			e.tree(view, child, recursive, recursive)
		}
		if separator == "," {
			e.text("]")
		}
	}
	switch {
	case n.v == nil:
		e.text("}")
	case n.Dir: // an update of its deadline is no modification
		e.end(created(n.v), created(n.v))
	default:
		e.end(n.v.Mod, created(n.v))
	}
}

// begin writes a node's fields up to where those of a directory have its nodes.
func (e *Encoder) begin(path []byte, v *mvcc.Version, dir bool, id int64) {
	e.text(`{"key":`)
	e.quote(path)
	if dir {
		e.text(`,"dir":true`)
	} else if v != nil {
		e.text(`,"value":`)
		e.quote(v.Value())
	}
	if id == 0 {
		return
	}
	deadline, ok := lease.Deadline(id)
	if !ok {
		deadline = e.Now.Add(time.Duration(e.Left(id)) * time.Second).UTC()
	}
	e.text(`,"expiration":"`)
	e.buf = deadline.AppendFormat(e.buf, time.RFC3339Nano)
	e.text(`"`)
	if ttl := (deadline.Sub(e.Now) + time.Second - 1) / time.Second; ttl > 0 {
		e.text(`,"ttl":`)
		e.buf = strconv.AppendInt(e.buf, int64(ttl), 10)
	}
}

func (e *Encoder) end(modified, created int64) {
	e.text(`,"modifiedIndex":`)
	e.buf = strconv.AppendInt(e.buf, modified, 10)
	e.text(`,"createdIndex":`)
	e.buf = strconv.AppendInt(e.buf, created, 10)
	e.text("}")
}

func (e *Encoder) text(parts ...string) {
	for _, part := range parts {
		e.buf = append(e.buf, part...)
	}
}

// quote writes a string. Most have nothing in them that JSON, or a browser, would misread.
func (e *Encoder) quote(s []byte) {
	for _, c := range s {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, _ := json.Marshal(string(s)) // a string always has a form
			e.buf = append(e.buf, quoted...)
			return
		}
	}
	e.buf = append(append(append(e.buf, '"'), s...), '"')
}
