package treecopy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

type copier struct {
	*Source
	t    *testing.T
	copy string
}

func newCopier(t *testing.T) copier {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	return copier{NewSource(dir), t, t.TempDir() + "/copy"}
}

// pass returns the size of the stream.
func (c copier) pass(isLast bool) int {
	var stream bytes.Buffer
	require.NoError(c.t, c.Send(c.t.Context(), &stream, isLast))
	size := stream.Len()
	require.NoError(c.t, Receive(bufio.NewReaderSize(&stream, BufferSize), c.copy))
	return size
}

func list(t *testing.T, top string) (lines []string) {
	first := map[uint64]string{}
	require.NoError(t, filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		var info unix.Stat_t
		require.NoError(t, unix.Lstat(name, &info))
		if first[info.Ino] == "" {
			first[info.Ino] = name[len(top):]
		}
		var content []byte
		if entry.Type().IsRegular() {
			content, err = os.ReadFile(name)
		}
		target, _ := os.Readlink(name) // most are no links
		note := make([]byte, 8)
		_, _ = unix.Lgetxattr(name, "user.note", note) // most files have no note
		lines = append(lines, fmt.Sprintf("%q %o %d:%d %v %q %q %q %x", name[len(top):], info.Mode, info.Uid, info.Gid, info.Mtim, first[info.Ino], target, note, sha256.Sum256(content)))
		return err
	}))
	return lines
}

// disturb changes a tree. What does not fit it fails, and is no change.
func disturb(top string, random *rand.Rand) {
	pick := func() string {
		name := top
		for range 1 + random.IntN(3) {
			name += "/" + []string{"a", "b", "c\xff\n"}[random.IntN(3)]
		}
		return name
	}
	name := pick()
	info, err := os.Stat(name)
	isFile := err != nil || info.Mode().IsRegular()
	switch dice := random.IntN(16); {
	case dice < 5 && isFile:
		if file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|unix.O_NONBLOCK, 0o644); err == nil {
			_, _ = file.WriteAt(bytes.Repeat([]byte{byte(random.IntN(3))}, random.IntN(2*blockSize)), random.Int64N(2*blockSize))
			_ = file.Close()
		}
	case dice < 8:
		_ = os.Mkdir(name, 0o755)
	case dice == 8:
		_ = os.Truncate(name, random.Int64N(4)*blockSize+random.Int64N(2))
	case dice == 9 && err == nil: // it would wait for a FIFO in the place of the parent
		_ = os.RemoveAll(name)
	case dice == 10:
		_ = os.Rename(name, pick())
	case dice == 11:
		_ = os.Link(name, pick())
	case dice == 12:
		_ = os.Symlink([]string{"a", "b", "a/b"}[random.IntN(3)], name)
	case dice == 13:
		_ = unix.Mkfifo(name, 0o600)
	case dice == 14:
		_ = os.Lchown(name, random.IntN(3), random.IntN(3))
		_ = unix.Chmod(name, 0o700|random.Uint32N(0o10000))
	default:
		_ = unix.Lremovexattr(name, "user.note")
		_ = unix.Lsetxattr(pick(), "user.note", []byte{byte(random.IntN(256))}, 0)
	}
}

func TestTheLastPassLeavesAnExactCopy(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+6; seed++ {
		c, random := newCopier(t), rand.New(rand.NewPCG(seed, 0))
		for round := range 5 {
			for range 60 {
				disturb(c.path, random)
			}
			c.pass(true)
			require.Equal(t, list(t, c.path), list(t, c.copy), "seed %d, round %d", seed, round)
		}
	}
}

// disturber changes the tree in the middle of a pass.
type disturber struct {
	bytes.Buffer
	disturb func()
}

func (d *disturber) Write(p []byte) (int, error) {
	d.disturb()
	return d.Buffer.Write(p)
}

func TestEarlierPassesBearChanges(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+3; seed++ {
		c, random := newCopier(t), rand.New(rand.NewPCG(seed, 1))
		c.granularity = time.Hour // a slow sync must not change the sequence
		stream := &disturber{disturb: func() {
			for range 8 {
				disturb(c.path, random)
			}
		}}
		in := bufio.NewReaderSize(stream, BufferSize)
		for range 3 {
			require.NoError(t, c.Send(t.Context(), stream, false))
			require.NoError(t, Receive(in, c.copy))
		}
		c.pass(true)
		require.Equal(t, list(t, c.path), list(t, c.copy), "seed %d", seed)
	}
}

func TestALinkOutlivesTheDirectoryOfItsFirstName(t *testing.T) {
	c := newCopier(t)
	require.NoError(t, os.Mkdir(c.path+"/a", 0o700))
	require.NoError(t, os.WriteFile(c.path+"/a/first", []byte("text"), 0o600))
	require.NoError(t, os.WriteFile(c.path+"/a/later", nil, 0o600))
	require.NoError(t, os.Link(c.path+"/a/first", c.path+"/b"))
	stream := &disturber{}
	stream.disturb = func() {
		var s step
		lines := bytes.Split(bytes.TrimSpace(stream.Bytes()), []byte("\n"))
		if json.Unmarshal(lines[len(lines)-1], &s) == nil && string(s.Path) == "a/later" {
			_ = os.Rename(c.path+"/a", c.path+"/renamed") // it works once
		}
	}
	require.NoError(t, c.Send(t.Context(), stream, false))
	require.DirExists(t, c.path+"/renamed")
	require.NoError(t, Receive(bufio.NewReaderSize(stream, BufferSize), c.copy))
	c.pass(true)
	require.Equal(t, list(t, c.path), list(t, c.copy))
}

func TestTheLastPassRefusesAWriter(t *testing.T) {
	c := newCopier(t)
	require.NoError(t, os.WriteFile(c.path+"/log", []byte("first"), 0o600))
	text := "first"
	stream := &disturber{disturb: func() {
		text += " and more"
		require.NoError(t, os.WriteFile(c.path+"/log", []byte(text), 0o600))
	}}
	require.ErrorIs(t, c.Send(t.Context(), stream, true), errChanged)
}

func TestOnlyChangedBlocksAreSentAgain(t *testing.T) {
	c := newCopier(t)
	c.granularity = -time.Hour // as if the files were old
	content := bytes.Repeat([]byte("row "), 4*blockSize)
	require.NoError(t, os.WriteFile(c.path+"/table", content, 0o600))
	require.NoError(t, os.WriteFile(c.path+"/sparse", nil, 0o600))
	require.NoError(t, os.Truncate(c.path+"/sparse", 64*blockSize))
	require.InDelta(t, len(content), c.pass(false), 4096)
	require.Less(t, Usage(c.copy), int64(len(content)+blockSize))
	dir, err := os.Open(c.path)
	require.NoError(t, err)
	isIdle := c.pass(true) == len("{\"Verb\":\"end\"}\n")
	require.Equal(t, filechange.IsTrusted(int(dir.Fd())), isIdle, "elsewhere the attributes are sent again")
	require.NoError(t, dir.Close())

	content[5*blockSize] = '!'
	require.NoError(t, os.WriteFile(c.path+"/table", content, 0o600))
	require.NoError(t, os.Chtimes(c.path+"/table", time.Unix(1, 0), time.Unix(1, 0)))
	require.InDelta(t, blockSize, c.pass(true), 1024)
	require.Equal(t, list(t, c.path), list(t, c.copy))
}

// The second write finds its page dirty, unless a sync has cleaned it, and so leaves the file's times as they are.
func tempDirIn(t *testing.T, parent string) string {
	dir, err := os.MkdirTemp(parent, "treecopy")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

func TestWritesThroughMmapAreFound(t *testing.T) {
	for name, test := range map[string]struct {
		parent, top string
		granularity time.Duration
	}{
		"a directory":          {os.TempDir(), ".", filechange.Granularity},
		"a directory on tmpfs": {"/dev/shm", ".", filechange.Granularity},
		"a single file":        {os.TempDir(), "db", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := tempDirIn(t, test.parent)
			c := copier{NewSource(filepath.Join(dir, test.top)), t, tempDirIn(t, "/dev/shm") + "/copy"} // the receiver must not sync the source
			c.granularity = test.granularity
			file, err := os.Create(dir + "/db")
			require.NoError(t, err)
			defer func() { require.NoError(t, file.Close()) }()
			require.NoError(t, file.Truncate(4096))
			page, err := unix.Mmap(int(file.Fd()), 0, 4096, unix.PROT_WRITE, unix.MAP_SHARED)
			require.NoError(t, err)

			page[0] = 1
			time.Sleep(test.granularity + 50*time.Millisecond) // a younger file is read again anyway
			c.pass(false)
			page[0] = 2 // sets no time if the page is still dirty
			require.NoError(t, unix.Munmap(page))
			c.pass(true)
			require.Equal(t, list(t, c.path), list(t, c.copy))
		})
	}
}

func TestASingleFile(t *testing.T) {
	c := newCopier(t)
	c.path += "/app.db"
	require.NoError(t, os.WriteFile(c.path, []byte("rows"), 0o640))
	c.pass(true)
	require.Equal(t, list(t, c.path), list(t, c.copy))
}

func FuzzAStreamStaysInItsDirectory(f *testing.F) {
	for _, steps := range [][]step{
		{{Verb: remove, Path: []byte("../../outside")}},
		{{Verb: create, Path: []byte("."), Mode: unix.S_IFLNK, Target: []byte("../outside")}, {Verb: remove, Path: []byte("file")}},
		{{Verb: create, Path: []byte("."), Mode: unix.S_IFLNK, Target: []byte("../outside/file")}, {Verb: finish, Path: []byte("."), Mode: unix.S_IFREG}},
		{{Verb: hardLink, Path: []byte("."), Target: []byte("../../outside/file")}, {Verb: finish, Path: []byte("."), Mode: unix.S_IFREG}},
		{{Verb: write, Path: []byte("."), Size: -1}},
	} {
		var stream strings.Builder
		for _, s := range steps {
			require.NoError(f, json.NewEncoder(&stream).Encode(s))
		}
		f.Add(stream.String())
	}
	f.Fuzz(func(t *testing.T, stream string) {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(dir+"/staging", 0o700))
		require.NoError(t, os.Mkdir(dir+"/outside", 0o700))
		require.NoError(t, os.WriteFile(dir+"/outside/file", []byte("kept"), 0o600))
		before := list(t, dir+"/outside")
		_ = Receive(bufio.NewReader(strings.NewReader(stream)), dir+"/staging/copy") // most streams are refused
		require.Equal(t, before, list(t, dir+"/outside"))
	})
}

func TestWhatIsLeftOutIsNeitherVisitedNorCopied(t *testing.T) {
	c := newCopier(t)
	require.NoError(t, os.MkdirAll(c.path+"/a/cache", 0o755))
	for _, name := range []string{"a/cache/big", "a/log", "cache"} {
		require.NoError(t, os.WriteFile(c.path+"/"+name, bytes.Repeat([]byte{1}, 1<<20), 0o644))
	}
	require.NoError(t, os.Link(c.path+"/a/cache/big", c.path+"/link"))
	var asked []string
	skips := func(name string, isDir bool) bool {
		asked = append(asked, name)
		return name == "a/log" || isDir && filepath.Base(name) == "cache"
	}
	all := []string{"a", "a/cache", "a/log", "cache", "link"}

	c.LeaveOut(skips)
	c.pass(true)
	require.Equal(t, all, asked)
	require.NoDirExists(t, c.copy+"/a/cache")
	require.NoFileExists(t, c.copy+"/a/log")
	require.InDelta(t, 2<<20, Usage(c.copy), 100<<10)

	asked = nil
	require.InDelta(t, 2<<20, UsageWithout(c.path, skips), 100<<10)
	require.Equal(t, all, asked)
}
