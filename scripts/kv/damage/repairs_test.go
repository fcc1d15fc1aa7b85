//go:build full

package damage

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// The steps in this file begin with an intact store, and the store must end them intact by itself.

// repairs checks that the store repairs a fault. If that leaves the logs alone, no ID may change.
func (w *world) repairs(sparesLogs bool, fault func() error) error {
	if err := w.heal(); err != nil {
		return err
	}
	if err := w.awaitRepair(); err != nil {
		return err
	}
	before := w.ids()
	if err := fault(); err != nil {
		return err
	}
	if err := w.awaitRepair(); err != nil {
		return err
	}
	if after := w.ids(); sparesLogs && !maps.Equal(before, after) {
		return violated("a repair changes an ID", "%v became %v", before, after)
	}
	return nil
}

func (w *world) ids() (ids map[string]string) {
	eventually(func() bool {
		ids, _ = w.members[0].seats()
		return len(ids) > 0
	})
	return ids
}

// isIntact has a member read its whole database.
func (m *member) isIntact() bool {
	_, err := m.call("maintenance/hash", object{})
	return err == nil
}

// awaitRepair waits until every member is intact, takes writes, and has every value.
func (w *world) awaitRepair() error {
	for _, m := range w.members {
		var content map[string]string
		var err error
		isRepaired := eventually(func() bool {
			content, err = m.content()
			return err == nil && m.isIntact() && m.isHealthy()
		})
		if !isRepaired {
			return violated("a member is not repaired", "member %d: %v: %s", m.number, err, m.lastLines(1))
		}
		if err := w.checkAll(content, 0, nil); err != nil {
			return wrong(err)
		}
	}
	if err := w.insist(func() error { return w.tryPut(w.members[0], 0, 500) }); err != nil {
		return err
	}
	return w.awaitHealth()
}

// insist repeats a request through elections.
func (w *world) insist(request func() error) (err error) {
	eventually(func() bool {
		err = request()
		return err == nil
	})
	if err != nil {
		return violated("an intact store refuses requests", "%v", err)
	}
	return nil
}

// storeOnce gives fillCount keys new values, of which each database then has one copy. The first ones
// are in no member's memory.
func (w *world) storeOnce(first, size int) error {
	if err := w.insist(func() error { return w.tryFill(w.members[0], first, size) }); err != nil {
		return err
	}
	for _, m := range w.members {
		err := w.insist(func() error {
			if _, err := m.call("kv/range", object{"key": []byte("none")}); err != nil {
				return err
			}
			_, err := m.call("maintenance/defragment", object{})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// flipValue changes a byte of a key's value in a member's database.
func (w *world) flipValue(m *member, key int) {
	path := filepath.Join(m.data, "db")
	data, err := os.ReadFile(path)
	require.NoError(w.t, err)
	at := bytes.Index(data, []byte(w.possible(keyName(key), 0)[0]))
	require.Positive(w.t, at)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(w.t, err)
	_, err = file.WriteAt([]byte("!"), int64(at+100))
	require.NoError(w.t, err)
	require.NoError(w.t, file.Close())
	w.faults["db flip"]++
}

// rot damages so many members, from one on, each at another key. They meet that in a "read", a "swap"
// or a "restart". With "crash", they are killed so many milliseconds into their repair as the key says.
func (w *world) rot(first *member, count, key int, how string) error {
	if err := w.storeOnce(key, 2000); err != nil {
		return err
	}
	var hurt []*member
	for i := range count {
		m := w.members[(first.number+i)%w.size]
		w.flipValue(m, key+i)
		hurt = append(hurt, m)
	}
	switch how {
	case "swap":
		for i := range hurt {
			if err := w.swap(first, key+i); err != nil {
				return err
			}
		}
	case "crash":
		for _, m := range hurt {
			m.isIntact()
		}
		time.Sleep(time.Duration(key) * time.Millisecond)
		fallthrough
	case "restart":
		for _, m := range hurt {
			m.end(syscall.SIGKILL)
		}
		for _, m := range hurt {
			w.launch(m)
		}
	}
	for _, m := range hurt {
		if err := w.export(m); err != nil {
			return err
		}
		m.isIntact() // a swap may have left the damage in the history
	}
	return nil
}

// tight damages the "db" or the "log" of a member whose disk has no space for a second database.
func (w *world) tight(m *member, key int, file string) error {
	for range 3 {
		if err := w.storeOnce(key, 30_000); err != nil {
			return err
		}
	}
	m.end(syscall.SIGKILL) // it may hold the space of files that it has deleted
	require.NoError(w.t, os.RemoveAll(filepath.Join(m.data, "db.damaged")))
	require.NoError(w.t, os.RemoveAll(filepath.Join(m.data, "log", "damaged")))
	require.NoError(w.t, os.RemoveAll(filepath.Join(m.data, "log", "spare")))
	if file == "db" {
		w.flipValue(m, key)
	} else {
		segments, _ := filepath.Glob(filepath.Join(m.data, "log", "log-*"))
		w.mangle(segments[len(segments)-1], "truncate", "0")
	}
	undo := w.ballast(m.disk, 3<<20)
	w.launch(m)
	isRepaired := eventually(func() bool {
		if file == "db" {
			return m.isIntact()
		}
		// On such a disk, a new member stays a learner, which serves no hash.
		r, _ := m.call("kv/range", object{"key": []byte(keyName(key)), "serializable": true})
		return len(r.Kvs) > 0
	})
	undo()
	if !isRepaired {
		return violated("a damaged file is in the way of its repair", "%s", m.lastLines(1))
	}
	if err := w.storeOnce(key, 2000); err != nil {
		return err
	}
	return w.maintain(m, "compact")
}

// hiccup fails the reads of a member's database for the time of one check, and may restart it.
func (w *world) hiccup(m *member, how string) error {
	undo := w.failReadsOf(m, filepath.Join(m.data, "db"))
	m.isIntact()
	if how == "restart" {
		m.end(syscall.SIGTERM)
	}
	undo()
	if !m.runs() { // it may also have given up on such a disk
		w.launch(m)
	}
	return nil
}

// replaceDisk starts a member without any data, and with the settings that it had.
func (w *world) replaceDisk(m *member) error {
	if err := w.heal(); err != nil {
		return err
	}
	if err := w.awaitRepair(); err != nil {
		return err
	}
	if m.isFounder {
		if err := w.foundAgain(m); err != nil {
			return err
		}
	}
	if w.mayBeOnlyVoter() { // the other could not admit it
		return w.awaitRepair()
	}
	if err := w.revive(m); err != nil {
		return err
	}
	return w.awaitRepair()
}

// foundAgain runs the founder on an empty disk. A member of a pair then gets its old disk back.
func (w *world) foundAgain(m *member) error {
	old := m.data + ".old"
	m.end(syscall.SIGKILL)
	require.NoError(w.t, os.Rename(m.data, old))
	w.run(m, nil, append(w.clusterOptions(m), "--name", "m0")...) // without backups, which the model would not know
	isFenced := eventually(func() bool {
		_, err := m.call("kv/put", object{"key": []byte("second")})
		return !m.runs() || err != nil && strings.Contains(err.Error(), "corrupt cluster")
	})
	if !isFenced {
		return violated("a second store takes writes", "%s", m.lastLines(1))
	}
	if w.mayBeOnlyVoter() {
		m.end(syscall.SIGKILL)
		require.NoError(w.t, os.RemoveAll(m.data))
		require.NoError(w.t, os.Rename(old, m.data))
		w.launch(m)
	}
	return os.RemoveAll(old)
}
