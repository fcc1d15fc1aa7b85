// Package fsynctest lets a test see what an operation syncs, and when, and makes each sync fail.
// It intercepts the system calls, so the code under test needs no hook. It does not simulate a
// power cut, and it sees only the syncs of the operation's own goroutine.
package fsynctest

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A Step is a sync that an operation must make. Paths are relative to its directory, and * stands for
// any part of a word.
type Step struct {
	Call   string // such as "fsync .", "fdatasync log" or "syncfs ."
	Files  string // as Files lists them at that moment
	Failed string // the files that are left if this sync fails; "" if they must not change any more
}

// Check requires that an operation makes exactly these syncs, and that it returns the error of
// each. prepare fills a new directory for every run, and returns the operation.
func Check(t testing.TB, prepare func(dir string) func() error, steps ...Step) {
	t.Helper()
	for failing := -1; failing < len(steps); failing++ {
		dir, err := filepath.EvalSymlinks(t.TempDir())
		require.NoError(t, err)
		done := 0
		err = Intercept(t, prepare(dir), func(call, path string) unix.Errno {
			if failing < 0 {
				relative, err := filepath.Rel(dir, path)
				require.NoError(t, err)
				require.Less(t, done, len(steps), "one sync too many: %s %s", call, relative)
				require.Regexp(t, pattern(steps[done].Call), call+" "+relative, "sync %d", done+1)
				require.Regexp(t, pattern(steps[done].Files), Files(t, dir), "the files at sync %d", done+1)
			}
			done++
			if done-1 == failing {
				return unix.EIO
			}
			return 0
		})
		if failing < 0 {
			require.NoError(t, err)
			require.Len(t, steps, done, "a sync is missing")
			continue
		}
		step := steps[failing]
		require.ErrorIs(t, err, unix.EIO, "sync %d has failed", failing+1)
		require.Regexp(t, pattern(cmp.Or(step.Failed, step.Files)), Files(t, dir), "the files after sync %d has failed", failing+1)
	}
}

func pattern(text string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(text), `\*`, `\S*`) + "$"
}

// Files lists the regular files below a directory, or returns "none". A file that holds one short
// word is PATH=WORD, and any other is PATH.
func Files(t testing.TB, dir string) string {
	t.Helper()
	var files []string
	word := regexp.MustCompile(`^\w{1,20}$`)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		if word.Match(content) {
			name += "=" + string(content)
		}
		files = append(files, name)
		return err
	}))
	return cmp.Or(strings.Join(files, " "), "none")
}

// Write makes the files of such a list, with their directories.
func Write(t testing.TB, dir, files string) {
	t.Helper()
	for file := range strings.FieldsSeq(files) {
		name, content, _ := strings.Cut(file, "=")
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	}
}
