package catalog

import (
	"strings"
	"testing"
)

// Pruning deletes by name, in a bucket that may hold other files.
func TestOnlyOurOwnNamesParse(t *testing.T) {
	for _, o := range []Object{{Kind: Snapshot, First: 7, Last: 7, Encrypted: true}, {Kind: Log, First: 7, Last: 9}} {
		o.Chain, o.Revision, o.Time, o.Mark = ChainName(minute(1), 0xabc), 5, minute(2), 0xdef
		name := o.Name()
		if got, ok := ParseName(name); !ok || got != o || strings.HasSuffix(name, ".age") != o.Encrypted {
			t.Errorf("%s is %+v, %t", name, got, ok)
		}
		for _, other := range []string{
			"notes.txt", o.Chain + "/notes.txt", name + ".bak", "old-" + name, "old/" + name,
			strings.Replace(name, string(o.Kind), "copy", 1), strings.Replace(name, "-000000000007-", "-000000000099-", 1),
		} {
			if _, ok := ParseName(other); ok {
				t.Errorf("%s is taken for a backup", other)
			}
		}
	}
}
