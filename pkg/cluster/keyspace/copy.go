package keyspace

import (
	"cmp"
	"context"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Range is the keys from Key up to End, or Key alone if End is empty.
type Range struct{ Key, End string }

// Prefix returns the range of the keys that begin with prefix.
func Prefix(prefix string) Range {
	return Range{cmp.Or(prefix, "\x00"), clientv3.GetPrefixRangeEnd(prefix)}
}

// Range returns the key alone.
func (k Key[T]) Range() Range { return Range{Key: string(k)} }

// Range returns all keys of the map.
func (m Map[T]) Range() Range { return Prefix(string(m)) }

func (r Range) has(key string) bool { return key == r.Key || key > r.Key && key < r.End }

func (r Range) get(options []Option) clientv3.Op {
	return clientv3.OpGet(r.Key, append([]Option{clientv3.WithRange(r.End)}, options...)...)
}

// A Binding connects some keys to the variable that has their values in a Copy. A damaged value counts as absent.
type Binding struct {
	keys Range
	put  func(key string, value []byte, isDeleted bool)
}

// Into binds the key to a variable, which is zero while the key is absent.
func (k Key[T]) Into(variable *T) Binding {
	return Binding{k.Range(), func(_ string, text []byte, isDeleted bool) {
		*variable = *new(T)
		if !isDeleted {
			*variable, _ = decode[T](text)
		}
	}}
}

// Into binds the keys to a map, which it makes if that is nil.
func (m Map[T]) Into(values *map[string]T) Binding {
	return m.IntoAs(values, func(value T) T { return value })
}

// IntoAs is Into for values that are completed once, as they arrive.
func (m Map[T]) IntoAs(values *map[string]T, complete func(T) T) Binding {
	if *values == nil {
		*values = map[string]T{}
	}
	return Binding{m.Range(), func(key string, text []byte, isDeleted bool) {
		name := strings.TrimPrefix(key, string(m))
		delete(*values, name)
		if isDeleted {
			return
		}
		if value, isValid := decode[T](text); isValid {
			(*values)[name] = complete(value)
		}
	}}
}

// A Version says when a key was last written or deleted.
type Version struct {
	Revision int64
	Deleted  bool
	Seen     time.Time // when the Copy has learnt of it
}

// A Copy has the values of several keys and maps. Load reads them at one revision, and package mirror keeps them up to date.
// It is for one goroutine.
type Copy struct {
	// Ranges are what is read and watched. They are those of the bindings, unless the owner replaces them.
	Ranges   []Range
	Loaded   int64 // the store's revision at Load
	Cluster  uint64
	Versions map[string]Version
	// Timeout replaces the default limit of Load, for large values on a slow link.
	Timeout time.Duration

	bindings []Binding
}

// NewCopy returns the copy of a store that has no keys.
func NewCopy(bindings ...Binding) *Copy {
	c := &Copy{Versions: map[string]Version{}}
	c.Bind(bindings...)
	return c
}

// Bind adds keys to a copy that is not loaded yet.
func (c *Copy) Bind(bindings ...Binding) {
	for _, b := range bindings {
		c.bindings, c.Ranges = append(c.bindings, b), append(c.Ranges, b.keys)
	}
}

// Load reads all ranges in ONE request. Like the store, the copy lacks the keys that the caller's role may not read.
func (c *Copy) Load(ctx context.Context, store clientv3.KV, options ...Option) error {
	reads := lists.Map(c.Ranges, func(r Range) clientv3.Op { return r.get(options) })
	reply, err := requestWithin(ctx, cmp.Or(c.Timeout, Timeout), store, nil, reads)
	if err != nil {
		return err
	}
	for _, response := range reply.Responses {
		for _, kv := range response.GetResponseRange().GetKvs() {
			c.Put(string(kv.Key), kv.Value, kv.ModRevision, false)
		}
	}
	c.Loaded, c.Cluster = reply.Header.GetRevision(), reply.Header.GetClusterId()
	return nil
}

// Put records a write, unless the copy has that or a later one.
func (c *Copy) Put(key string, value []byte, revision int64, isDeleted bool) {
	if revision <= c.Versions[key].Revision {
		return
	}
	c.Versions[key] = Version{revision, isDeleted, time.Now()}
	for _, b := range c.bindings {
		if b.keys.has(key) {
			b.put(key, value, isDeleted)
		}
	}
}

// Apply records the events of a watch.
func (c *Copy) Apply(events []*mvccpb.Event) {
	for _, e := range events {
		c.Put(string(e.Kv.Key), e.Kv.Value, e.Kv.ModRevision, e.Type == mvccpb.DELETE)
	}
}

// Note records the owner's own writes of single keys, so that it need not wait for the watch.
func (c *Copy) Note(revision int64, writes ...Write) {
	for _, w := range writes {
		c.Put(string(w.KeyBytes()), w.ValueBytes(), revision, w.IsDelete())
	}
}

// Revision returns that of a key's last write, or 0 if the copy lacks the key.
func (c *Copy) Revision(key string) int64 {
	if v := c.Versions[key]; !v.Deleted {
		return v.Revision
	}
	return 0
}

// Unchanged is the condition that a key is as the copy has it.
func (c *Copy) Unchanged(key string) Condition { return Key[[]byte](key).Unchanged(c.Revision(key)) }
