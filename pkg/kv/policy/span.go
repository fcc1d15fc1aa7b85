package policy

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// A span is the keys in [from, to). An empty to is after all keys.
type span struct{ from, to string }

func single(key string) span { return span{key, key + "\x00"} }

func prefix(p string) span { return span{p, string(tree.PrefixEnd(p))} }

// spanOf takes a range as etcd writes it.
func spanOf(key, end []byte) span {
	from, to := tree.Bounds(key, end)
	return span{string(from), string(to)}
}

func (s span) bounds() (from, to []byte) {
	if s.to == "" {
		return []byte(s.from), nil
	}
	return []byte(s.from), []byte(s.to)
}

type spans []span

func (all spans) overlap(s span) bool {
	return slices.ContainsFunc(all, func(o span) bool { return (o.to == "" || s.from < o.to) && (s.to == "" || o.from < s.to) })
}

func (all spans) contain(s span) bool {
	return slices.ContainsFunc(all, func(o span) bool { return o.from <= s.from && (o.to == "" || s.to != "" && s.to <= o.to) })
}
