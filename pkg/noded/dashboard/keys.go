package dashboard

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	pageSize = 50
	maxShown = 4 << 10 // bytes of a key or a value
	noEnd    = "\x00"  // as the end of a range
)

// A span is the keys from start up to, but without, end.
type span struct{ start, end string }

func under(prefix string) span { return span{max(prefix, "\x00"), clientv3.GetPrefixRangeEnd(prefix)} }

func (s span) empty() bool { return s.end != noEnd && s.start >= s.end }

// A browser lists one page of the keys that have a prefix.
type browser struct {
	prefix, from string
	shown        map[string]key // so that only changed values are read again
}

type page struct {
	Total int64  `json:"total"` // with the prefix
	Keys  []key  `json:"keys"`
	Next  string `json:"next,omitempty"` // the first key of the next page, in hexadecimal
}

type key struct {
	Name     string `json:"name"`
	Value    string `json:"value"`
	Size     int    `json:"size"`
	Revision int64  `json:"revision"`
	Leased   bool   `json:"leased"`
}

// spans leaves out the cluster's own keys, which include the CA's and the groups' secrets.
func (b *browser) spans() []span {
	all, hidden := under(b.prefix), under(layout.Reserved)
	below, above := span{all.start, hidden.start}, span{max(all.start, hidden.end), all.end}
	if all.end != noEnd {
		below.end = min(below.end, all.end)
	}
	return slices.DeleteFunc([]span{below, above}, span.empty)
}

func (b *browser) read(ctx context.Context, store clientv3.KV) (page, error) {
	p := page{Keys: []key{}}
	var found []*mvccpb.KeyValue
	for _, s := range b.spans() {
		ops := []clientv3.Op{clientv3.OpGet(s.start, clientv3.WithRange(s.end), keyspace.Stale(), clientv3.WithCountOnly())}
		s.start = max(s.start, b.from)
		if !s.empty() {
			ops = append(ops, clientv3.OpGet(s.start, clientv3.WithRange(s.end), keyspace.Stale(), clientv3.WithKeysOnly(), clientv3.WithLimit(pageSize+1)))
		}
		reply, err := store.Txn(ctx).Then(ops...).Commit()
		if err != nil {
			return p, fmt.Errorf("cannot list the keys: %w", err)
		}
		p.Total += reply.Responses[0].GetResponseRange().Count
		found = append(found, reply.Responses[len(ops)-1].GetResponseRange().Kvs...)
	}
	if len(found) > pageSize {
		p.Next, found = hex.EncodeToString(found[pageSize].Key), found[:pageSize]
	}
	shown := map[string]key{}
	for _, kv := range found {
		k := b.shown[string(kv.Key)]
		if k.Revision != kv.ModRevision {
			reply, err := store.Get(ctx, string(kv.Key), keyspace.Stale())
			if err != nil {
				return p, fmt.Errorf("cannot read a key: %w", err)
			} else if len(reply.Kvs) == 0 {
				continue
			}
			kv = reply.Kvs[0]
			k = key{display(kv.Key), display(kv.Value), len(kv.Value), kv.ModRevision, kv.Lease != 0}
		}
		shown[string(kv.Key)], p.Keys = k, append(p.Keys, k)
	}
	b.shown = shown
	return p, nil
}

// display shortens data, and quotes it unless it is text.
func display(data []byte) string {
	text, more := string(data[:min(len(data), maxShown)]), ""
	if len(data) > maxShown {
		for end := maxShown; end > maxShown-utf8.UTFMax && !utf8.RuneStart(data[end]); end-- {
			text = text[:end-1]
		}
		more = "…"
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }) {
		text = strconv.Quote(text)
	}
	return text + more
}
