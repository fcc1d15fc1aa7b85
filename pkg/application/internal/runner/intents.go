package runner

import (
	"encoding/json"
	"os"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// intentFile exists while files change. It has their next receipts, or "" for a removal. After a
// failure or a power cut, the old receipts alone would take those changes for a service's own.
const intentFile = "files.next.json"

// announce must come BEFORE an update's first change.
func (s shipment) announce(root *os.Root, receipts map[string]string, concerns func(string) bool, write bool) error {
	intents := map[string]string{}
	for name, receipt := range receipts {
		_, isWanted := s.wanted[name]
		if !isWanted && concerns(name) && !isDirReceipt(receipt) && isAsWritten(root, name, receipt) {
			intents[name] = ""
		}
	}
	for name, f := range s.wanted {
		if write && concerns(name) && receipts[name] != fingerprint(f) {
			intents[name] = fingerprint(f)
		}
	}
	if len(intents) == 0 {
		return nil
	}
	return atomicfile.Write(s.local.Path(intentFile), encode(intents), 0o600)
}

// catchUp stores the receipts for what an interrupted update has done.
func (s shipment) catchUp(root *os.Root, receipts map[string]string) error {
	var intents map[string]string
	text, _ := os.ReadFile(s.local.Path(intentFile)) // it is missing after an update that has ended
	if json.Unmarshal(text, &intents) != nil {
		return nil
	}
	for name, intent := range intents {
		if _, err := root.Lstat(name); err != nil {
			delete(receipts, name)
		} else if intent != "" && isAsWritten(root, name, intent) {
			receipts[name] = intent
		}
	}
	return s.store(receipts)
}

// store ends an update.
func (s shipment) store(receipts map[string]string) error {
	if err := atomicfile.SyncAll(s.local.Path(project.FilesDir)); err != nil {
		return err
	}
	if err := atomicfile.Write(s.local.Path(receiptFile), encode(receipts), 0o600); err != nil {
		return err
	}
	return os.RemoveAll(s.local.Path(intentFile))
}
