package shim

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/internal/logdriver"
)

func newLog(t *testing.T, path string, limit int64) (l *logger, write func(string) error) {
	t.Helper()
	l, err := openLog(path, false, limit, 1)
	require.NoError(t, err)
	s := &stream{name: "stdout"}
	return l, func(text string) error { return l.write(s, []byte(text), time.Unix(0, 0)) }
}

func TestLongLinesKeepTheirCharacters(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for shift := range 4 {
		path := filepath.Join(t.TempDir(), "log")
		_, write := newLog(t, path, 0)
		text := strings.Repeat("x", shift) + strings.Repeat("ä€😀", maxLine/2) + "\n"
		for rest := text; rest != ""; {
			n := min(len(rest), 1+random.IntN(2*maxLine))
			require.NoError(t, write(rest[:n]))
			rest = rest[n:]
		}
		got := strings.ReplaceAll(strings.Join(records(t, path), ""), "stdout:", "")
		if got != text {
			t.Errorf("after %d bytes, %d characters were replaced", shift, strings.Count(got, "\ufffd"))
		}
	}
}

func TestRecordAfterATornOne(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	const torn = "{\"log\":\"cu\x00\x00"
	require.NoError(t, os.WriteFile(path, []byte(torn), 0o600))
	_, write := newLog(t, path, 0)
	require.NoError(t, write("one\ntwo\n"))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	if lines := strings.Split(string(text), "\n"); len(lines) != 4 || lines[0] != torn {
		t.Errorf("the log holds %q", text)
	}
}

func TestLogThatOthersEmpty(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	_, write := newLog(t, path, 200) // three records
	require.NoError(t, write("a\nb\n"))
	require.NoError(t, os.Truncate(path, 0))
	require.NoError(t, write("c\nd\ne\n"))
	if got := records(t, path); len(got) != 3 {
		t.Errorf("after a truncation: %q", got)
	}
	require.NoError(t, os.Remove(path))
	require.NoError(t, write("f\n"))
	if got := records(t, path); !slices.Equal(got, []string{"stdout:f\n"}) {
		t.Errorf("after a removal: %q", got)
	}
}

func TestLogAfterAFailedRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "log")
	l, write := newLog(t, path, 1)
	forwarded := ""
	l.forward = func(e logdriver.Entry) { forwarded += string(e.Line) }
	require.NoError(t, write("a\n"))
	require.NoError(t, os.RemoveAll(dir))
	if err := write("b\nc\n"); err == nil {
		t.Fatal("the rotation did not fail")
	}
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, write("d\n"))
	if got := records(t, path); !slices.Equal(got, []string{"stdout:d\n"}) || forwarded != "a\nb\nc\nd\n" {
		t.Errorf("the file has %q, and the server %q", got, forwarded)
	}
}
