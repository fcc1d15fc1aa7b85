package quota

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// TestScripts plays testdata: each `txn` is one transaction, with a put or a delete a line.
// The answer is what is used afterwards, of a store that was loaded as well.
func TestScripts(t *testing.T) {
	store, uses := mvcc.New(), Uses(nil)
	datadriven.RunTest(t, "testdata/quota", func(t *testing.T, d *datadriven.TestData) string {
		txn := store.Begin()
		for line := range strings.Lines(d.Input) {
			verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
			key, value, _ := strings.Cut(rest, " ")
			switch verb {
			case "put":
				txn.Put([]byte(key), []byte(value), 0)
			case "delete":
				txn.Delete([]byte(key), append([]byte(key), 0))
			}
		}
		next, err := uses.Next(txn)
		if err != nil {
			return err.Error()
		}
		txn.Commit()
		if next != nil {
			uses = next
		}
		if loaded := Load(store.View()); len(loaded)+len(uses) > 0 && !reflect.DeepEqual(loaded, uses) {
			t.Errorf("%s: loaded %v, and counted %v", d.Pos, loaded, uses)
		}
		var out strings.Builder
		for _, u := range uses {
			fmt.Fprintf(&out, "%q: %v of %v\n", u.Prefix, u.Used, u.Limit)
		}
		return out.String()
	})
}

func TestParseLimit(t *testing.T) {
	for _, text := range []string{"keys=3", "bytes=1", "keys=3 bytes=1"} {
		if l, err := ParseLimit(text); err != nil || l.String() != text {
			t.Errorf("%s: %v, %v", text, l, err)
		}
	}
	for _, text := range []string{"", "keys", "keys=0", "keys=-1", "bytes=1MiB", "size=1"} {
		if l, err := ParseLimit(text); err == nil {
			t.Errorf("%q: %v and no error", text, l)
		}
	}
}
