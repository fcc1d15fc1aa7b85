package server

import (
	"os"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
)

// loggedValues are what the entries of logs would write, by key. A damaged member has its last writes
// only there. An entry need not have taken effect: a version's checksum tells which value is its own.
type loggedValues map[string][][]byte

// searchLogs reads the logs beside a member's database and those of others, if there are others.
// It counts the distinct others that have a log, or need none.
func searchLogs(own string, others []string) (values loggedValues, asked int) {
	if len(others) == 0 {
		return nil, 0
	}
	values = loggedValues{}
	var seen []os.FileInfo
	for _, path := range slices.Concat([]string{own}, others) {
		info, err := os.Stat(path) // the search of the database reports the error
		if err != nil || slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			continue
		}
		seen = append(seen, info)
		entries, err := logBeside(path, 0)
		for _, e := range entries {
			values.addEntry(e)
		}
		isSearched := err == nil || len(entries) > 0
		if isSearched && path != own {
			asked++
		}
	}
	return values, asked
}

func (l loggedValues) addEntry(e *raftpb.Entry) {
	if e.GetType() != raftpb.EntryNormal {
		return
	}
	if r, err := decodeRequest(e.Data); err == nil {
		l.add(r.Put, r.Txn)
	}
}

// add takes nil for either.
func (l loggedValues) add(put *etcdserverpb.PutRequest, txn *etcdserverpb.TxnRequest) {
	if put != nil {
		l[string(put.Key)] = append(l[string(put.Key)], put.Value)
	}
	for _, op := range slices.Concat(txn.GetSuccess(), txn.GetFailure()) {
		l.add(op.GetRequestPut(), op.GetRequestTxn())
	}
}
