package fat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func tool(t testing.TB, input []byte, name string, args ...string) []byte {
	t.Helper()
	need.Programs(t, name)
	cmd := exec.Command(name, args...)
	cmd.Stdin, cmd.Env = bytes.NewReader(input), append(os.Environ(), "LC_ALL=C.UTF-8")
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, output)
	}
	return output
}

// An image is a file system from mkfs.fat, with clusters of one sector.
type image struct{ *os.File }

func (image) Sync() error { return nil }

func newImage(t testing.TB, kib int) image {
	name := filepath.Join(t.TempDir(), "fat")
	tool(t, nil, "mkfs.fat", "-C", "-F32", "-s1", name, fmt.Sprint(kib))
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	return image{f}
}

func (i image) open(t testing.TB) *FS {
	f, err := Open(i, 1<<30)
	require.NoError(t, err)
	return f
}

func (i image) fsck(t *testing.T) {
	t.Helper()
	if output := tool(t, nil, "fsck.fat", "-n", i.Name()); bytes.Count(output, []byte("\n")) != 2 {
		t.Fatalf("%s", output)
	}
}

// TestWithMtools takes turns with mtools, which fragments files and directories.
func TestWithMtools(t *testing.T) {
	i, random := newImage(t, 40<<10), rand.New(rand.NewPCG(1, 2))
	want := map[string][]byte{"EFI/sub/first": []byte("x")}
	require.NoError(t, i.open(t).WriteFile("EFI/sub/first", []byte("x")))
	names := []string{"lower.efi", "UPPER.EFI", "Mixed.Efi", "thirteen-long", "größer als acht.txt", "corebox_1+3.efi", "corebox_2+2-1.efi", strings.Repeat("n", 200)}
	for round := range 60 {
		name := []string{"EFI/", "EFI/sub/"}[random.IntN(2)] + names[random.IntN(len(names))]
		want[name] = bytes.Repeat(fmt.Appendf(nil, "%7d", round), random.IntN(4)*random.IntN(500))
		if round%2 == 0 {
			tool(t, want[name], "mcopy", "-o", "-i", i.Name(), "-", "::"+name)
			continue
		}
		f := i.open(t)
		require.NoError(t, errors.Join(f.WriteFile(name, want[name]), f.Repair()))
		i.fsck(t)
	}
	for name, data := range want {
		got, err := i.open(t).ReadFile(name, 1<<20)
		if err != nil || !bytes.Equal(got, data) || !bytes.Equal(tool(t, nil, "mtype", "-i", i.Name(), "::"+name), data) {
			t.Errorf("%s differs: %v", name, err)
		}
	}
}

func TestCrossLinkAndLostClusters(t *testing.T) {
	need.Programs(t, "fsck.fat")
	i, data := newImage(t, 40<<10), bytes.Repeat([]byte("kernel"), 1000)
	f := i.open(t)
	require.NoError(t, errors.Join(f.WriteFile("d/one", data), f.WriteFile("d/lost", data)))
	one, err := f.Stat("d/one")
	require.NoError(t, err)
	two := one
	two.Name = "two"
	require.NoError(t, f.WriteDir("d", []Entry{one, two}))
	if exec.Command("fsck.fat", "-n", i.Name()).Run() == nil {
		t.Fatal("fsck.fat sees no damage")
	}
	require.NoError(t, errors.Join(f.WriteDir("d", []Entry{two}), f.Repair(), f.WriteFile("d/new", make([]byte, 1<<16))))
	i.fsck(t)
	if !bytes.Equal(tool(t, nil, "mtype", "-i", i.Name(), "::d/two"), data) {
		t.Error("removing one name has harmed the other")
	}
}

func TestChangesRefused(t *testing.T) {
	i := newImage(t, 40<<10)
	f := i.open(t)
	require.NoError(t, f.WriteFile("d/sub/file", nil))
	for name, want := range map[string]string{
		"top": "root directory", "d/a:b": "invalid FAT file name", "d/dot.": "invalid FAT file name", "d/SUB": "twice",
		"d/long directory/x": "8.3", "d/sub/file/x": "not a directory",
	} {
		if err := f.WriteFile(name, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	if _, err := f.Store("large", nil, 40<<20); !errors.Is(err, ErrFull) {
		t.Error(err)
	}
	if _, err := f.Store("short", strings.NewReader("x"), 2); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	require.NoError(t, f.Repair())
	i.fsck(t)
}

type buffer []byte

func (b buffer) ReadAt(p []byte, at int64) (int, error)  { return bytes.NewReader(b).ReadAt(p, at) }
func (b buffer) WriteAt(p []byte, at int64) (int, error) { return copy(b[at:][:len(p)], p), nil }
func (buffer) Sync() error                               { return nil }

// FuzzFS overwrites bytes of a file system. Nothing may hang, panic or write outside it.
func FuzzFS(f *testing.F) {
	i := newImage(f, 64)
	require.NoError(f, i.open(f).WriteFile("a/b/a long name", make([]byte, 2000)))
	base, err := io.ReadAll(i)
	require.NoError(f, err)
	f.Add([]byte{0, 13, 0})                                   // no sectors in a cluster
	f.Add([]byte{64, 8, 2, 64, 9, 0, 64, 10, 0, 64, 11, 0})   // the root's chain is a loop
	f.Add([]byte{64, 12, 3, 64, 13, 0, 64, 14, 0, 64, 15, 0}) // a directory's too
	f.Fuzz(func(t *testing.T, edits []byte) {
		b := buffer(slices.Clone(base))
		for ; len(edits) >= 3; edits = edits[3:] {
			b[int(edits[0])<<8|int(edits[1])] = edits[2]
		}
		if files, err := Open(b, int64(len(b))); err == nil {
			_, err := files.ReadFile("a/b/a long name", 1<<20)
			t.Log(err, files.Repair(), files.WriteFile("a/c/"+strings.Repeat("n", 99), base[:999]), files.WriteFile("a/"+strings.Repeat("n", 199), nil))
		}
	})
}
