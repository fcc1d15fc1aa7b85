package mvcc

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestScripts plays testdata: see there for the commands.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		store := New()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			return play(t, store, d)
		})
	})
}

func play(t *testing.T, store *Store, d *datadriven.TestData) string {
	var from, to string
	var rev int64
	d.MaybeScanArgs(t, "from", &from)
	d.MaybeScanArgs(t, "to", &to)
	d.MaybeScanArgs(t, "rev", &rev)
	end := []byte(to)
	if to == "" {
		end = nil
	}
	var out strings.Builder
	switch d.Cmd {
	case "txn": // a change a line: put KEY VALUE [LEASE], delete KEY, delete-range FROM TO
		txn := store.Begin()
		for line := range strings.Lines(d.Input) {
			words := strings.Fields(line)
			switch words[0] {
			case "put":
				var lease int64
				if len(words) > 3 {
					fmt.Sscan(words[3], &lease)
				}
				if prev := txn.Put([]byte(words[1]), []byte(words[2]), lease); prev != nil {
					fmt.Fprintf(&out, "was %s\n", prev.Value())
				}
			case "delete":
				fmt.Fprintf(&out, "deleted %d\n", len(txn.Delete([]byte(words[1]), append([]byte(words[1]), 0))))
			case "delete-range":
				fmt.Fprintf(&out, "deleted %d\n", len(txn.Delete([]byte(words[1]), []byte(words[2]))))
			}
		}
		txn.Commit()
		fmt.Fprintf(&out, "rev %d", store.View().Rev)
	case "range":
		for v, err := range store.View().Range([]byte(from), end, rev) {
			if err != nil {
				return err.Error()
			}
			fmt.Fprintln(&out, show(v))
		}
		n, err := store.View().Count([]byte(from), end, rev)
		fmt.Fprintf(&out, "%d keys %v", n, err)
	case "changes":
		changes, err := store.View().Changes(rev)
		if err != nil {
			return err.Error()
		}
		for _, v := range changes {
			fmt.Fprintln(&out, show(v))
		}
	case "compact":
		gone, err := store.Compact(rev)
		if err != nil {
			return err.Error()
		}
		for _, v := range gone {
			fmt.Fprintf(&out, "gone %s\n", show(v))
		}
	}
	return out.String()
}

func show(v *Version) string {
	if v.Deleted() {
		return fmt.Sprintf("%s deleted at %d.%d", v.Key(), v.Mod, v.Sub)
	}
	return fmt.Sprintf("%s=%s create %d mod %d.%d version %d lease %d", v.Key(), v.Value(), v.Create, v.Mod, v.Sub, v.Count, v.Lease)
}

// TestAgainstHistory keeps a copy of the content at every revision and compares them all,
// through compactions and a reload from what a disk would hold.
func TestAgainstHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	store := New()
	history := map[int64]map[string]string{1: {}}
	disk := map[*Version]bool{}
	for range 2000 {
		current := map[string]string{}
		for k, v := range history[store.Newest().Rev] {
			current[k] = v
		}
		if random.IntN(10) == 0 {
			store.Hold()
		} else if random.IntN(10) == 0 {
			store.Publish()
		}
		txn, puts := store.Begin(), random.IntN(2) == 0
		if puts {
			txn = store.BeginPut()
			for range random.IntN(3) {
				txn.Put([]byte(fmt.Sprintf("%03d", random.IntN(250))), nil, 0)
			}
			txn.Undo()
			txn = store.BeginPut()
		}
		for range 1 + random.IntN(3) {
			key := fmt.Sprintf("%03d", random.IntN(200))
			if puts || random.IntN(3) > 0 {
				value := fmt.Sprint(random.Int())
				txn.Put([]byte(key), []byte(value), 0)
				current[key] = value
			} else {
				to := fmt.Sprintf("%03d", random.IntN(200))
				txn.Delete([]byte(key), []byte(to))
				for k := range current {
					if k >= key && k < to {
						delete(current, k)
					}
				}
			}
		}
		for _, v := range txn.Commit() {
			disk[v] = true
		}
		history[store.Newest().Rev] = current
		if random.IntN(100) == 0 {
			view := store.Newest()
			rev := view.Compacted + 1 + random.Int64N(view.Rev-view.Compacted)
			gone, err := store.Compact(rev)
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range gone {
				if !disk[v] {
					t.Fatalf("%s was never there, or went twice", show(v))
				}
				delete(disk, v)
			}
			if _, err := view.Get([]byte("100"), rev-1); rev > 1 && !errors.Is(err, ErrCompacted) {
				t.Fatalf("an old view reads below the compaction: %v", err)
			}
		}
	}
	store.Publish()
	view := store.View()
	var versions []*Version
	for v := range disk {
		versions = append(versions, NewVersion(v.Key(), v.Value(), v.Create, v.Mod, v.Sub, v.Count, v.Lease))
	}
	SortByRevision(versions)
	for name, view := range map[string]*View{"store": view, "reloaded": Load(versions, view.Rev, view.Compacted).View()} {
		for rev := max(view.Compacted, 1); rev <= view.Rev; rev++ {
			got := map[string]string{}
			for v, err := range view.Range(nil, nil, rev) {
				if err != nil {
					t.Fatal(err)
				}
				got[string(v.Key())] = string(v.Value())
			}
			if fmt.Sprint(got) != fmt.Sprint(history[rev]) {
				t.Fatalf("%s at %d holds %d keys, want %d", name, rev, len(got), len(history[rev]))
			}
			if n, err := view.Count(nil, nil, rev); n != len(got) || err != nil {
				t.Fatalf("%s at %d counts %d, %v", name, rev, n, err)
			}
		}
	}
}
