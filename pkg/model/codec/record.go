package codec

import (
	"encoding/json/jsontext"
	"slices"
)

// Record is the format of a node's record of a project. While a transaction is open, "settled" also has transactionMark in
// the place of a service. A release without transactions deletes that entry at its next boot, and so has a reason to write
// the file. It then drops the transaction too, which nobody may roll back once clients have been let in.
var Record = Format{store: storeRecord, load: loadRecord}

const transactionMark = "+transaction"

// beforeSettled are the keys that come before "settled".
var beforeSettled = []string{"version", "runs", "writers", "keptParts"}

func storeRecord(r *object) {
	transaction := r.get[object]("transaction")
	if step := transaction.get[string]("step"); step == "" || step == "undone" {
		return
	}
	settled := r.take[object]("settled")
	settled.insert(0, transactionMark, jsontext.Value(`{"name":""}`))
	at := slices.IndexFunc(r.members, func(m member) bool { return !slices.Contains(beforeSettled, m.key) })
	r.insert(at, "settled", settled)
}

func loadRecord(r *object) {
	settled := r.get[object]("settled")
	if settled.has(transactionMark) {
		settled.delete(transactionMark)
		r.set("settled", settled)
	}
}
