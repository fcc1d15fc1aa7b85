package shipping

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The files of a ledger.
const (
	receiptFile    = "files.json"
	intentFile     = "files.next.json"
	replacedFile   = "replaced.json"
	overwritesFile = "overwritten.json"
	withheldFile   = "withheld.json"
	ownersFile     = "owners.json"
)

// A ledger tells what deliveries have written from what services have. Its maps go by the names of the files.
type ledger struct {
	local projectdir.Local
	// delivered has the receipts: the fingerprint of each file as it was last written.
	delivered map[string]string
	adopted   map[string]string // see findAdopted
	// intents has the next receipts while files change, or "" for a removal. After a power cut, the old
	// receipts alone would take those changes for a service's own.
	intents  map[string]string
	replaced map[string]replacedVersion // the last of each file that a service had changed
	// overwrites has what the last merge or --replace-files has made of each file, by mount: a receipt, or "" for a deletion.
	overwrites map[string]map[string]string
	// withheld has the files that --keep-files has counted as delivered. A later --replace-files releases them, and its revert takes them back.
	withheld map[string]withholding
	// given has the owners. They are not in the receipts, which describe the content.
	given map[string]project.Owner
}

// A replacedVersion is what a service had made of the file with this receipt.
type replacedVersion struct{ Path, Receipt string }

type withholding struct {
	Released bool   `json:"released,omitempty"`
	Document string `json:"document,omitempty"` // that has released it
}

func readLedger(l projectdir.Local) (*ledger, error) {
	all := &ledger{local: l}
	err := cmp.Or(
		readMap(l, receiptFile, &all.delivered), readMap(l, intentFile, &all.intents), readMap(l, replacedFile, &all.replaced),
		readMap(l, overwritesFile, &all.overwrites), readMap(l, withheldFile, &all.withheld), readMap(l, ownersFile, &all.given),
	)
	for name, receipt := range all.delivered {
		all.delivered[name] = strings.TrimSuffix(receipt, archivedSuffix)
	}
	return all, err
}

func readMap[V any](l projectdir.Local, name string, into *map[string]V) error {
	*into = map[string]V{}
	return state.Read(l, name, into)
}

func fingerprint(f project.File) string { return receiptOf(f.Mode, f.Sum()) }

func receiptOf(mode fs.FileMode, sum []byte) string {
	return fmt.Sprintf("%o %.16x", uint32(mode), sum)
}

// contentOf leaves out the mode.
func contentOf(receipt string) string { return receipt[strings.Index(receipt, " ")+1:] }

func isDirReceipt(receipt string) bool {
	var mode uint32
	_, _ = fmt.Sscanf(receipt, "%o", &mode) // a damaged receipt is no directory's
	return fs.FileMode(mode).IsDir()
}

// isAsWritten reports whether a file has the content of its receipt. A service may have changed its mode.
func isAsWritten(root roots, name, receipt string) bool {
	info, err := root.Lstat(name)
	var data []byte
	switch {
	case err != nil:
	case info.Mode().Type() == fs.ModeSymlink:
		var target string
		target, err = root.Readlink(name)
		data = []byte(target)
	case info.Mode().IsRegular() && info.Size() <= project.MaxFileBytes:
		data, err = root.ReadFile(name)
	case !info.IsDir():
		return false
	}
	return err == nil && strings.HasSuffix(receipt, fmt.Sprintf(" %.16x", sha256.Sum256(data)))
}

// announce must come BEFORE an update's first change.
func (s delivery) announce(root roots, receipts map[string]string, concerns func(string) bool, write bool) error {
	intents := map[string]string{}
	for name, receipt := range receipts {
		_, isWanted := s.files[name]
		if !isWanted && concerns(name) && !isDirReceipt(receipt) && isAsWritten(root, name, receipt) {
			intents[name] = ""
		}
	}
	for name, f := range s.files {
		if write && concerns(name) && receipts[name] != fingerprint(f) {
			intents[name] = fingerprint(f)
		}
	}
	if len(intents) == 0 {
		return nil
	}
	return atomicfile.Write(s.local.Path(intentFile), spec.Encode(intents), 0o600)
}

// catchUp stores the receipts for what an interrupted update has done.
func (s delivery) catchUp(root roots, receipts map[string]string) error {
	if len(s.intents) == 0 {
		return nil
	}
	for name, intent := range s.intents {
		if _, err := root.Lstat(name); err != nil {
			delete(receipts, name)
		} else if intent != "" && isAsWritten(root, name, intent) {
			receipts[name] = intent
		}
	}
	return s.store(receipts)
}

// store ends an update.
func (l *ledger) store(receipts map[string]string) error {
	for _, dir := range append(slices.Collect(maps.Values(l.adopted)), l.local.Path(project.FilesDir)) {
		if err := atomicfile.SyncAll(dir); err != nil {
			return err
		}
	}
	if err := atomicfile.Write(l.local.Path(receiptFile), spec.Encode(receipts), 0o600); err != nil {
		return err
	}
	return os.RemoveAll(l.local.Path(intentFile))
}
