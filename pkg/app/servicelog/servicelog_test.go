package servicelog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

const stamp = "2027-01-02T03:04:05.000000000Z "

// numbered returns lines of 64 bytes.
func numbered(count int) (lines []string) {
	for i := range count {
		lines = append(lines, fmt.Sprintf("%s%032d\n", stamp, i))
	}
	return lines
}

// An engine has one log, and counts the bytes that are read of it.
type engine struct {
	lines   []string
	readers []*strings.Reader
}

func (e *engine) open(tail string) (io.ReadCloser, error) {
	lines := e.lines
	if count, err := strconv.Atoi(tail); err == nil {
		lines = lines[max(0, len(lines)-count):]
	}
	e.readers = append(e.readers, strings.NewReader(strings.Join(lines, "")))
	return io.NopCloser(e.readers[len(e.readers)-1]), nil
}

func TestAnExcerptHasBothEndsOfALog(t *testing.T) {
	const head, tail = headBytes / 64, tailBytes / 64
	for _, count := range []int{0, 1, head + tail, head + tail + 1, 200_000} {
		e := &engine{lines: numbered(count)}
		lines, err := Excerpt(e.open, strings.NewReplacer())
		require.NoError(t, err)
		if count <= head+tail {
			require.Equal(t, e.lines, lines)
			continue
		}
		require.Equal(t, e.lines[:head], lines[:head])
		require.Equal(t, stamp+gap+"\n", lines[head])
		require.Equal(t, e.lines[count-tail:], lines[head+1:])
		read := 0
		for _, r := range e.readers {
			read += int(r.Size()) - r.Len()
		}
		require.Less(t, read, 600<<10)
	}
}

func TestASecretIsRedactedBeforeItsLineIsCut(t *testing.T) {
	filler := strings.Repeat("x", MaxMessage-3)
	e := &engine{lines: []string{stamp + filler + "canary" + filler + "\r\n", stamp + "no newline"}}
	lines, err := Excerpt(e.open, strings.NewReplacer("canary", "[redacted]"))
	require.NoError(t, err)
	require.Equal(t, []string{stamp + filler + "[re [truncated]\n", stamp + "no newline\n"}, lines)
}

func TestTheBeginningOutlastsAFailureToReadTheEnd(t *testing.T) {
	e, broken := &engine{lines: numbered(10_000)}, errors.New("broken")
	lines, err := Excerpt(func(tail string) (io.ReadCloser, error) {
		if tail != "all" {
			return io.NopCloser(iotest.ErrReader(broken)), nil
		}
		return e.open(tail)
	}, strings.NewReplacer())
	require.ErrorIs(t, err, broken)
	require.Equal(t, e.lines[:headBytes/64], lines)
}

func containerOf(i, lines int) Removed {
	return Removed{ID: strconv.Itoa(i), Number: "1", Created: time.Unix(int64(i), 0).UTC(), Lines: numbered(lines)}
}

func idsOf(l projectdir.Local) (ids []string) {
	for _, c := range Load(l, "db") {
		ids = append(ids, c.ID)
	}
	return ids
}

func TestManyDeploysKeepTheFirstAndTheLastLogsWithinTheLimit(t *testing.T) {
	const longest = (headBytes+tailBytes)/64 + 1
	for lines, deploys := range map[int]int{1: 300, longest: 10} {
		l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
		for i := 1; i <= deploys; i++ {
			require.NoError(t, Store(l, "db", containerOf(i, lines)))
		}
		require.NoError(t, Store(l, "db", containerOf(0, lines)), "it has served while all those handovers failed")
		files, err := list(l.Path("logs.db"))
		require.NoError(t, err)
		rest, used := skip(files, 1<<20)
		require.Empty(t, rest)
		require.Greater(t, used, int64(800<<10))
		require.LessOrEqual(t, len(files), 256)
		require.Subset(t, idsOf(l), []string{"0", "1", strconv.Itoa(deploys - 1), strconv.Itoa(deploys)})
	}
}

func TestAContainerThatHasServedForLongCountsAsRecent(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	for _, i := range []int{1, 2, 4, 5, 3} {
		files, err := list(l.Path("logs.db"))
		require.NoError(t, err)
		for _, f := range files { // the file system's clock is coarse
			require.NoError(t, os.Chtimes(l.Path("logs.db", f.Name()), time.Time{}, f.ModTime().Add(-time.Minute)))
		}
		require.NoError(t, Store(l, "db", containerOf(i, (headBytes+tailBytes)/64)))
	}
	require.Equal(t, []string{"1", "2", "3", "5"}, idsOf(l))
}

func TestAContainerIsStoredOnceAndPrivately(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, Store(l, "db", containerOf(1, 0)))
	require.Empty(t, Services(l))
	require.NoError(t, Store(l, "db", containerOf(1, 1)))
	require.NoError(t, os.WriteFile(l.Path("logs.db", ".unfinished"), []byte("{}\n"), 0o600))
	require.NoError(t, os.WriteFile(l.Path("logs.db", "damaged"), []byte("{\n"), 0o600))
	require.Equal(t, []string{"1"}, idsOf(l))

	again := containerOf(1, 2)
	again.IsReverted = true
	require.NoError(t, Store(l, "db", again))
	all := Load(l, "db")
	again.Stored = all[0].Stored
	require.Equal(t, []Removed{again}, all)
	require.NoFileExists(t, l.Path("logs.db", ".unfinished"))
	for name, mode := range map[string]os.FileMode{"": 0o700, "00000000001000000000-1": 0o600} {
		info, err := os.Stat(l.Path("logs.db", name))
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm())
	}

	require.Equal(t, []string{"db"}, Services(l))
	require.NoError(t, Delete(l, "db"))
	require.Empty(t, Services(l))
}
