package events

import (
	"encoding/json"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file decides from the keys of a transaction what it changes.

// A change is a write of one key that gets an event.
type change struct {
	verb, target string
	deleted      []byte // the key, if it is a deletion, which is no change unless the key exists
}

// changesOf returns what some operations are about. A command's write to an unknown key of the cluster counts too.
func changesOf(ops []*pb.RequestOp, isCommand bool) []change {
	if !keyspace.Writes(ops) {
		return nil
	}
	for _, row := range layout.Table() {
		if row.Event.Kind == "" {
			continue
		}
		if found := changesIn(row, ops); len(found) > 0 {
			return found
		}
	}
	if !isCommand {
		return nil
	}
	for _, op := range ops {
		key := writtenKey(op)
		if e := layout.RowOf(key).Event; e.Kind == "" && e.Put != "" {
			return []change{{verb: e.Put, target: strings.TrimPrefix(key, layout.Root), deleted: op.GetRequestDeleteRange().GetKey()}}
		}
	}
	return nil
}

// writtenKey returns "" for a read, and for the deletion of a range, which only cleans up after another change.
func writtenKey(op *pb.RequestOp) string {
	if deletion := op.GetRequestDeleteRange(); deletion != nil && len(deletion.RangeEnd) == 0 {
		return string(deletion.Key)
	}
	return string(op.GetRequestPut().GetKey())
}

// changesIn leaves out the deletions beside a put: those are of records that have expired.
func changesIn(row layout.Row, ops []*pb.RequestOp) []change {
	var puts, deletions []change
	for _, op := range ops {
		key := writtenKey(op)
		target, matches := targetIn(row, key, op.GetRequestPut().GetValue())
		switch {
		case !matches:
		case op.GetRequestPut() != nil:
			puts = append(puts, change{verb: row.Event.Put, target: target})
		default:
			deletions = append(deletions, change{verb: row.Event.Delete, target: target, deleted: []byte(key)})
		}
	}
	if len(puts) > 0 {
		return puts
	}
	return deletions
}

func targetIn(row layout.Row, key string, value []byte) (target string, matches bool) {
	if !row.IsPrefix() {
		return row.Event.Kind, key == row.Key
	}
	name, isBelow := strings.CutPrefix(key, row.Key)
	if !isBelow || name == "" {
		return "", false
	}
	if row.Key == layout.Credentials { // people know them by their holder
		var record struct {
			Name string `json:"name"`
		}
		if json.Unmarshal(value, &record) == nil {
			name = record.Name
		}
	}
	return row.Event.Kind + "/" + name, true
}
