// Package v2store is the key space of the v2 API, files in directories, on top of that of
// v3, which is flat. It is pure. Package apply runs its writes, as part of the state machine;
// package v2api asks it for nodes and events. See docs/adr for why it is as it is.
//
// The file /a/b is the v3 key /a/b, and the directory /a is there as long as a key begins
// with /a/ or there is a marker, the key "v2dir:/a/". Writes of v2 make a marker for each
// new directory, so that it stays when it becomes empty. A v3 client can make a name both
// file and directory; then a request means the file, unless it says dir or recursive.
package v2store

import (
	"bytes"
	"iter"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// marker is what keys of markers begin with. Paths begin with a slash, so v3 clients that
// list what is below one do not meet a marker.
const marker = "v2dir:"

// Directories is what the keys of directories begin with; their paths follow.
const Directories = marker

// A Node is a file or a directory at one revision.
type Node struct {
	Dir  bool
	path []byte        // nil for the root
	v    *mvcc.Version // the file, the directory's marker, or the first key that implies it; nil for the root
}

// lease returns the lease of the node. What is below a directory does not lend it its own.
func (n Node) lease() int64 {
	if n.v == nil || n.Dir && len(n.v.Key()) != len(marker)+len(n.path)+1 {
		return 0
	}
	return n.v.Lease
}

// after returns the first key behind all that begin with a prefix that ends in a slash.
func after(prefix []byte) []byte {
	end := slices.Clone(prefix)
	end[len(end)-1]++
	return end
}

func get(view *mvcc.View, key []byte) *mvcc.Version {
	v, _ := view.Get(key, 0) // the newest revision can always be read
	return v
}

// below returns the first key that begins with prefix, which ends in a slash.
func below(view *mvcc.View, prefix []byte) *mvcc.Version {
	for v := range view.Range(prefix, nil, 0) {
		if bytes.HasPrefix(v.Key(), prefix) {
			return v
		}
		break
	}
	return nil
}

func file(view *mvcc.View, path string) (Node, bool) {
	v := get(view, []byte(path))
	if v == nil || path == "" {
		return Node{}, false
	}
	return Node{path: v.Key(), v: v}, true
}

func dir(view *mvcc.View, path string) (Node, bool) {
	if path == "" {
		return Node{Dir: true}, true
	}
	key := []byte(marker + path + "/")
	// The marker itself comes first, before those of directories below.
	if v := below(view, key); v != nil {
		return Node{Dir: true, path: v.Key()[len(marker) : len(key)-1], v: v}, true
	}
	if v := below(view, key[len(marker):]); v != nil {
		return Node{Dir: true, path: v.Key()[:len(path)], v: v}, true
	}
	return Node{}, false
}

// Get returns the node at a clean path, "" for the root. When the name is both, prefer says
// whether the directory is meant.
func Get(view *mvcc.View, path string, prefer bool) (Node, error) {
	if prefer {
		if n, ok := dir(view, path); ok {
			return n, nil
		}
	}
	if n, ok := file(view, path); ok {
		return n, nil
	}
	if n, ok := dir(view, path); ok {
		return n, nil
	}
	return Node{}, missing(view, path)
}

// missing says which part of a path that leads nowhere is to blame.
func missing(view *mvcc.View, path string) error {
	// Whatever is above a directory is one too, so the first part that is none can be found
	// by bisection. A walk would be quadratic, and a v3 key can have any depth.
	upTo := func(i int) string { // path up to the first slash behind i
		if n := strings.IndexByte(path[i+1:], '/'); n >= 0 {
			return path[:i+1+n]
		}
		return path
	}
	i := sort.Search(len(path), func(i int) bool {
		_, ok := dir(view, upTo(i))
		return !ok
	})
	if i == len(path) || upTo(i) == path {
		return &Error{KeyNotFound, path, view.Rev}
	}
	if _, ok := file(view, upTo(i)); ok {
		return &Error{NotDir, upTo(i), view.Rev}
	}
	return &Error{KeyNotFound, upTo(i), view.Rev}
}

// children returns the nodes in a directory, hidden ones left out, sorted by name.
func children(view *mvcc.View, path []byte) []Node {
	var found []Node
	for _, space := range []string{marker, ""} {
		prefix := append(append([]byte(space), path...), '/')
		for v, end := range level(view, prefix) {
			if name := v.Key()[len(prefix):end]; len(name) > 0 && name[0] != '_' {
				found = append(found, Node{Dir: end < len(v.Key()), path: v.Key()[len(space):end], v: v})
			}
		}
	}
	// A directory's marker was found before the keys that imply it, and stays before them.
	slices.SortStableFunc(found, func(a, b Node) int {
		if order := bytes.Compare(a.path, b.path); order != 0 || a.Dir == b.Dir {
			return order
		}
		if a.Dir {
			return 1
		}
		return -1
	})
	return slices.CompactFunc(found, func(a, b Node) bool { return a.Dir && b.Dir && bytes.Equal(a.path, b.path) })
}

// level iterates over the names that follow prefix, a directory with its slash: the key that
// has the name, for a directory the first one, and where in the key the name ends.
func level(view *mvcc.View, prefix []byte) iter.Seq2[*mvcc.Version, int] {
	return func(yield func(*mvcc.Version, int) bool) {
		to := after(prefix)
		for from := prefix; from != nil; {
			start := from
			from = nil
			for v := range view.Range(start, to, 0) {
				key := v.Key()
				slash := bytes.IndexByte(key[len(prefix):], '/')
				if slash < 0 {
					if !yield(v, len(key)) {
						return
					}
					continue
				}
				end := len(prefix) + slash
				if !yield(v, end) {
					return
				}
				from = after(key[:end+1]) // what else is in that directory is passed by
				break
			}
		}
	}
}

// Clean returns how the functions of this package want a path: a slash before every name
// and none at the end, so that the root is "".
func Clean(p string) string { return strings.TrimSuffix(path.Clean("/"+p), "/") }
