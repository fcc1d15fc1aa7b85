package change

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func entry(kind Kind, mode uint32, data string) Entry {
	return Entry{kind, mode, os.Getuid(), os.Getgid(), []byte(data)}
}

func setUp(t *testing.T) (Log, []Change) {
	l := Log{Tree(t.TempDir()), filepath.Join(t.TempDir(), "undo")}
	changes := []Change{
		{Path: "/a", Old: entry(File, 0o600, "old"), New: entry(File, 0o755, "new")},
		{Path: "/b", Old: entry(Symlink, 0, "a"), New: entry(File, 0o644, "")},
		{Path: "/c", Old: entry(File, 0o644, "old"), New: entry(Directory, 0o750, "")},
		{Path: "/c/d", Old: Entry{}, New: entry(Directory, 0o700, "")},
		{Path: "/c/d/e", Old: Entry{}, New: entry(Symlink, 0, "/nowhere")},
		{Path: "/f", Old: entry(File, 0o644, "old"), New: Entry{}},
		{Path: "/g", Old: entry(Directory, 0o700, ""), New: entry(Directory, 0o1777, "")},
	}
	for _, c := range changes {
		if c.Old.Kind != Absent {
			require.NoError(t, l.Tree.put(c.Path, c.Old))
		}
	}
	return l, changes
}

func expect(t *testing.T, l Log, changes []Change, applied bool) {
	t.Helper()
	for _, c := range append(changes, Change{Path: "/" + temporary}) {
		want := c.Old
		if applied {
			want = c.New
		}
		if got, err := l.Tree.Lookup(c.Path); err != nil || !got.Equal(want) || l.Open() {
			t.Errorf("%s is %v, want %v; %v; open: %v", c.Path, got, want, err, l.Open())
		}
	}
}

// TestInterruptions stops after each step of a transaction, and again halfway through its rollback.
func TestInterruptions(t *testing.T) {
	l, changes := setUp(t)
	for done := range len(changes) + 1 {
		for _, undone := range []int{0, done / 2} {
			require.NoError(t, l.begin(changes))
			for _, c := range changes[:done] {
				require.NoError(t, l.Tree.put(c.Path, c.New))
			}
			for _, c := range slices.Backward(changes[done-undone : done]) {
				require.NoError(t, l.Tree.put(c.Path, c.Old))
			}
			require.NoError(t, os.WriteFile(filepath.Join(string(l.Tree), temporary), []byte("half"), 0o600))
			if l.Whole() {
				t.Error("an interrupted transaction counts as whole")
			}
			_, err := l.Rollback()
			require.NoError(t, err)
			expect(t, l, changes, false)
		}
	}
	require.NoError(t, l.Apply(changes))
	require.NoError(t, l.Commit())
	expect(t, l, changes, true)
}

func TestErrorRollsBack(t *testing.T) {
	l, changes := setUp(t)
	require.NoError(t, l.Tree.put("/link", entry(Symlink, 0, "g")))
	if err := l.Apply(append(changes, Change{Path: "/link/x", New: entry(File, 0o644, "")})); err == nil {
		t.Error("a write followed a link")
	}
	expect(t, l, changes, false)
}
