package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// Salvaged says what a Salvage could not save.
type Salvaged struct {
	Keys  [][]byte // whose values are lost
	Holes []string // losses whose keys are not known, in words

	Revision int64 // of what it has saved
	Unasked  int   // members whose databases or logs were not searched
}

// SalvageWith writes a new database with all that can be read of the one at path, which may be damaged
// and must not be in use. If that is in a member's data directory, the log counts too.
// It looks for lost values in the databases and logs of other members, which may be damaged too.
func SalvageWith(path, to string, others []string) (loss Salvaged, err error) {
	defer mvcc.Catch(func(cause error) { err = cause })
	if target, err := os.Readlink(logDirOf(path)); err == nil && filepath.Base(path) == "db" && !present(logDirOf(path)) {
		return loss, fmt.Errorf("cannot find the WAL, which has the last writes: move it back to %s, or delete the link %s to do without it", target, logDirOf(path))
	}
	file, err := openToSalvage(path)
	if err != nil {
		return loss, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	logged, asked := searchLogs(path, others)
	done, err := file.BorrowFromFiles(others, logged)
	if err != nil {
		return loss, err
	}
	defer done()
	loss.Holes = file.Holes()
	if len(others) > 0 && len(loss.Holes) > 0 {
		return loss, fmt.Errorf("cannot tell which values to take from other databases: %s has no current manifest; restore another member's database, or this one alone", path)
	}
	machine, err := apply.Load(file)
	if err != nil {
		return loss, err
	}
	index, _ := file.Index()
	entries, err := logBeside(path, index)
	if err != nil {
		loss.Holes = append(loss.Holes, fmt.Sprint("the last writes may be lost: ", err))
	}
	inDoubt := false
	for _, e := range entries {
		if e.GetIndex() != index+1 {
			loss.Holes = append(loss.Holes, fmt.Sprintf("the log entries %d to %d are lost", index+1, e.GetIndex()-1))
			inDoubt = true
		}
		index = e.GetIndex()
		if inDoubt, err = salvageEntry(machine, e, inDoubt); err != nil {
			return loss, err
		}
	}
	if len(loss.Holes) > 0 && machine.Store.Newest().Extent() == 0 {
		return loss, fmt.Errorf("cannot find any key in %s: %s", path, loss.Holes[0])
	}
	loss.Unasked = max(0, len(machine.Cluster().Members)-1-asked)
	loss.Revision = machine.Store.Revision()
	loss.Keys, err = file.Salvage(to, machine.Store.Newest(), machine.TakeBatch())
	return loss, err
}

// openToSalvage goes by the manifest, unless the file is intact or the manifest too far behind.
func openToSalvage(path string) (*backend.Backend, error) {
	const cache = 8 << 20
	file, err := backend.OpenUnverified(path, cache, cache)
	if err != nil || len(file.Holes()) == 0 {
		return file, err
	}
	found, _ := file.Index()
	if err := file.Close(); err != nil {
		return nil, err
	}
	owner := ""
	if me, _ := readIdentity(filepath.Dir(path)); me != nil && filepath.Base(path) == "db" {
		owner = me.owner()
	}
	if file, err := backend.OpenDamaged(path, owner, backend.ErrDamaged, cache, cache); err == nil {
		index, _ := file.Index()
		entries, _ := logBeside(path, index)
		if index >= found || len(entries) > 0 && entries[0].GetIndex() == index+1 {
			return file, nil
		}
		if err := file.Close(); err != nil {
			return nil, err
		}
	}
	return backend.OpenUnverified(path, cache, cache)
}

func logDirOf(database string) string { return filepath.Join(filepath.Dir(database), "log") }

// logBeside is wal.Salvage for the log that belongs to a database. Only a saved snapshot needs none.
func logBeside(path string, stored uint64) ([]*raftpb.Entry, error) {
	if filepath.Base(path) == "db" && present(logDirOf(path)) {
		return wal.Salvage(wal.ReadOnlyDir(logDirOf(path)), stored)
	}
	if info, err := os.Stat(path); err == nil && info.Size()%512 == sha256.Size { // whole pages and a checksum
		return nil, nil
	}
	return nil, errors.New("the file is not named db, or the member's directory log is not beside it")
}

func salvageEntry(machine *apply.Machine, e *raftpb.Entry, inDoubt bool) (stillInDoubt bool, err error) {
	if !inDoubt {
		isUnreadable := false
		func() {
			defer mvcc.Catch(func(error) { isUnreadable = true })
			err = replay(machine, []*raftpb.Entry{e}, 0)
		}()
		if !isUnreadable {
			return false, err
		}
	}
	if e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 {
		return true, nil
	}
	r, err := decodeRequest(e.Data)
	if err != nil {
		return true, unknownEntry(e, err)
	}
	if err := machine.ApplyInDoubt(r, time.Now()); errors.Is(err, apply.ErrUnknown) { // any other error is what the client got
		return true, unknownEntry(e, err)
	}
	return true, nil
}
