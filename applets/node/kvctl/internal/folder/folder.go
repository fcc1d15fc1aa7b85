// Package folder looks at keys as paths: "/web/port" is port in the folder /web/. The store
// knows no folders; they are wherever a slash is.
package folder

import (
	"bytes"
	"cmp"
	"context"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const page = 500

// Each calls visit for every key and every folder right below a prefix, in order. Folders
// end in a slash. However much is below a folder, it is passed over, not read.
func Each(ctx context.Context, store clientv3.KV, prefix string, visit func(path string) error) error {
	from, end := cmp.Or(prefix, "\x00"), clientv3.GetPrefixRangeEnd(prefix)
	rev := int64(0)
	for {
		response, err := store.Get(ctx, from, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(page), clientv3.WithRev(rev))
		if err != nil {
			return err
		}
		rev = response.Header.GetRevision() // all of it as it is now
		if len(response.Kvs) == 0 {
			return nil
		}
		last := ""
		for _, kv := range response.Kvs {
			path := top(kv.Key, len(prefix))
			if path == last {
				continue
			}
			if err := visit(path); err != nil {
				return err
			}
			last = path
		}
		if !response.More {
			return nil
		}
		from = string(response.Kvs[len(response.Kvs)-1].Key) + "\x00"
		if last[len(last)-1] == '/' && len(last) > len(prefix) {
			from = clientv3.GetPrefixRangeEnd(last)
		}
	}
}

// top cuts a key behind the first slash after its prefix.
func top(key []byte, prefix int) string {
	if slash := bytes.IndexByte(key[prefix:], '/'); slash >= 0 {
		return string(key[:prefix+slash+1])
	}
	return string(key)
}

// A Drawer turns keys, which come in order, into an indented tree.
type Drawer struct {
	folders []string // of the key before, each with its slash
}

// Lines returns what a key adds to the drawing: folders that are new, and its own name.
func (d *Drawer) Lines(key string) []string {
	parts := strings.SplitAfter(key, "/")
	folders, name := parts[:len(parts)-1], parts[len(parts)-1]
	same := 0
	for same < min(len(folders), len(d.folders)) && folders[same] == d.folders[same] {
		same++
	}
	var lines []string
	for i := same; i < len(folders); i++ {
		lines = append(lines, indent(i)+folders[i])
	}
	if name != "" {
		lines = append(lines, indent(len(folders))+name)
	}
	d.folders = folders
	return lines
}

func indent(depth int) string { return string(bytes.Repeat([]byte("  "), depth)) }
