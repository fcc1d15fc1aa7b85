package server

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

const storeFormat = "1"

// Buckets of JSON values. Groups and nodes are keyed by name; the others are logs, keyed by
// sequence number.
const (
	metaBucket     = "meta"
	groupsBucket   = "groups"
	nodesBucket    = "nodes"
	eventsBucket   = "events"
	failuresBucket = "failures" // also in events, where routine reports soon displace them
	samplesBucket  = "samples"
)

// How many entries each log keeps.
const (
	maxEvents   = 50_000
	maxFailures = 1000
	maxSamples  = uint64(retention / sampleInterval)
)

type store struct{ db *bolt.DB }

// A batch is stored in one transaction. A nil group or node is deleted.
type batch struct {
	groups  map[string]*policy.Group
	nodes   map[string]*policy.Node
	events  []event
	samples []sample
}

func openStore(dir string) (*store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the state directory: %w", err)
	}
	file := filepath.Join(dir, "updateserver.db")
	db, err := bolt.Open(file, 0o600, &bolt.Options{Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("cannot open %s: another updateserver is using it", file)
	} else if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", file, err)
	}
	err = db.Update(prepareStore)
	if err == nil {
		err = atomicfile.SyncDir(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", file, errors.Join(err, db.Close()))
	}
	return &store{db}, nil
}

func prepareStore(tx *bolt.Tx) error {
	if meta := tx.Bucket([]byte(metaBucket)); meta != nil {
		if format := string(meta.Get([]byte("format"))); format != storeFormat {
			return fmt.Errorf("it has format %q, and this version reads format %s", format, storeFormat)
		}
		return nil
	}
	for _, name := range []string{metaBucket, groupsBucket, nodesBucket, eventsBucket, failuresBucket, samplesBucket} {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	groups := map[string]*policy.Group{}
	for _, channel := range release.Channels() {
		groups[channel] = policy.NewGroup(channel, channel)
	}
	if err := putAll(tx, groupsBucket, groups); err != nil {
		return err
	}
	return tx.Bucket([]byte(metaBucket)).Put([]byte("format"), []byte(storeFormat))
}

func (s *store) load() (groups map[string]*policy.Group, nodes map[string]*policy.Node, err error) {
	groups, nodes = map[string]*policy.Group{}, map[string]*policy.Node{}
	return groups, nodes, s.db.View(func(tx *bolt.Tx) error {
		if err := getAll(tx, groupsBucket, groups); err != nil {
			return err
		}
		return getAll(tx, nodesBucket, nodes)
	})
}

func (s *store) write(b batch) error {
	failures := lists.Filter(b.events, func(e event) bool { return e.Kind == string(policy.Failed) })
	return s.db.Update(func(tx *bolt.Tx) error {
		if err := putAll(tx, groupsBucket, b.groups); err != nil {
			return err
		}
		if err := putAll(tx, nodesBucket, b.nodes); err != nil {
			return err
		}
		if err := appendLog(tx, eventsBucket, maxEvents, b.events); err != nil {
			return err
		}
		if err := appendLog(tx, failuresBucket, maxFailures, failures); err != nil {
			return err
		}
		return appendLog(tx, samplesBucket, maxSamples, b.samples)
	})
}

func getAll[T policy.Group | policy.Node](tx *bolt.Tx, bucket string, into map[string]*T) error {
	return tx.Bucket([]byte(bucket)).ForEach(func(key, data []byte) error {
		into[string(key)] = new(T)
		if err := json.Unmarshal(data, into[string(key)]); err != nil {
			return fmt.Errorf("cannot read %s/%s in %s: %w", bucket, key, tx.DB().Path(), err)
		}
		return nil
	})
}

func putAll[T policy.Group | policy.Node](tx *bolt.Tx, bucket string, values map[string]*T) error {
	b := tx.Bucket([]byte(bucket))
	// bbolt splits pages only at the commit, so inserting in random order is quadratic.
	for _, key := range slices.Sorted(maps.Keys(values)) {
		data, err := json.Marshal(values[key])
		if values[key] == nil {
			err = b.Delete([]byte(key))
		} else if err == nil {
			err = b.Put([]byte(key), data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func appendLog[T event | sample](tx *bolt.Tx, bucket string, keep uint64, entries []T) error {
	b := tx.Bucket([]byte(bucket))
	b.FillPercent = 1
	key := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	for _, entry := range entries {
		n, errSequence := b.NextSequence()
		data, err := json.Marshal(entry)
		if err := cmp.Or(errSequence, err); err != nil {
			return err
		}
		if err := b.Put(key(n), data); err != nil {
			return err
		}
		if n > keep {
			if err := b.Delete(key(n - keep)); err != nil {
				return err
			}
		}
	}
	return nil
}

// readLog calls visit with every stride-th entry, newest first, until it returns false.
func readLog[T event | sample](s *store, bucket string, stride int, visit func(T) bool) error {
	return s.db.View(func(tx *bolt.Tx) error {
		cursor, i := tx.Bucket([]byte(bucket)).Cursor(), -1
		for key, data := cursor.Last(); key != nil; key, data = cursor.Prev() {
			i++
			if i%stride != 0 {
				continue
			}
			var entry T
			if err := json.Unmarshal(data, &entry); err != nil || !visit(entry) {
				return err
			}
		}
		return nil
	})
}
