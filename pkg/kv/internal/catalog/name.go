// Package catalog makes sense of the names in a store of backups: which points can be restored,
// from which objects, and which objects have expired. It is pure. All that it needs is in the
// names, so a member that holds only public keys can continue and prune a backup.
//
// A chain is a directory. Its logs are consecutive entries of one store's Raft log, and each
// of its snapshots is the whole store after one of those entries.
package catalog

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A Kind is what an object holds.
type Kind string

// The kinds, as their names begin.
const (
	Snapshot Kind = "snapshot"
	Log      Kind = "log"
)

// An Object is a snapshot, or a piece of the log.
type Object struct {
	Chain       string
	Kind        Kind
	First, Last uint64    // indexes of entries; in a snapshot both are of the last one that it holds
	Revision    int64     // of the store after Last
	Time        time.Time // when Last was applied, or the snapshot was taken
	Mark        uint64    // a hash of the entry Last; in a snapshot, of the recipients
	Encrypted   bool
	Size        int64 // is not in the name
}

const timeLayout = "20060102T150405.000000000Z"

// ChainName names a new chain. The time only makes the name unique.
func ChainName(start time.Time, store uint64) string {
	return fmt.Sprintf("%s-%016x", start.UTC().Format(timeLayout), store)
}

func parseChainName(name string) (start time.Time, store uint64, ok bool) {
	stamp, id, _ := strings.Cut(name, "-")
	start, _ = time.Parse(timeLayout, stamp) // the comparison below covers
	store, _ = strconv.ParseUint(id, 16, 64) // both errors
	return start, store, ChainName(start, store) == name
}

// Store returns the ID of the store that the object is of.
func (o Object) Store() uint64 {
	_, store, _ := parseChainName(o.Chain)
	return store
}

// Name returns the object's name in its store.
func (o Object) Name() string {
	name := fmt.Sprintf("%s/%s-%012d-%012d-r%d-%s-%016x.zst", o.Chain, o.Kind, o.First, o.Last, o.Revision, o.Time.UTC().Format(timeLayout), o.Mark)
	if o.Encrypted {
		return name + ".age"
	}
	return name
}

// DigestName returns the name of the object with the SHA-256 of a snapshot as it is stored. With it,
// a member can check a snapshot that it cannot decrypt. ParseName does not take such a name.
func (o Object) DigestName() string {
	return fmt.Sprintf("%s/digest-%012d-%s", o.Chain, o.Last, o.Time.UTC().Format(timeLayout))
}

// ParseName returns false for a name that Name does not make.
func ParseName(name string) (Object, bool) {
	chain, file, _ := strings.Cut(name, "/")
	file, encrypted := strings.CutSuffix(file, ".age")
	fields := strings.Split(strings.TrimSuffix(file, ".zst"), "-")
	if _, _, ok := parseChainName(chain); !ok || len(fields) != 6 {
		return Object{}, false
	}
	// A field that cannot be parsed does not come out the same again.
	o := Object{Chain: chain, Kind: Kind(fields[0]), Encrypted: encrypted}
	o.First, _ = strconv.ParseUint(fields[1], 10, 64)
	o.Last, _ = strconv.ParseUint(fields[2], 10, 64)
	o.Revision, _ = strconv.ParseInt(strings.TrimPrefix(fields[3], "r"), 10, 64)
	o.Time, _ = time.Parse(timeLayout, fields[4])
	o.Mark, _ = strconv.ParseUint(fields[5], 16, 64)
	known := o.Kind == Snapshot || o.Kind == Log
	return o, known && o.First <= o.Last && o.Name() == name
}
