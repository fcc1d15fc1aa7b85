package tarcopy

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
)

// archiveOf takes members as "dir/", "file", "symlink->target", "hardlink=>target" and "fifo|". A file has the content "new".
func archiveOf(t testing.TB, members string) []byte {
	var all bytes.Buffer
	w := tar.NewWriter(&all)
	for member := range strings.FieldsSeq(members) {
		h := &tar.Header{Name: member, Typeflag: tar.TypeReg, Mode: 0o4750, Uid: 12, Gid: 34, ModTime: time.Unix(1000, 0)}
		if name, target, is := strings.Cut(member, "->"); is {
			h.Name, h.Linkname, h.Typeflag = name, target, tar.TypeSymlink
		} else if name, target, is := strings.Cut(member, "=>"); is {
			h.Name, h.Linkname, h.Typeflag = name, target, tar.TypeLink
		} else if strings.HasSuffix(member, "/") {
			h.Typeflag = tar.TypeDir
		} else if strings.HasSuffix(member, "|") {
			h.Name, h.Typeflag = strings.TrimSuffix(member, "|"), tar.TypeFifo
		} else {
			h.Size = 3
		}
		require.NoError(t, w.WriteHeader(h))
		_, err := io.WriteString(w, "new"[:h.Size])
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return all.Bytes()
}

const before = "dir/ dir/file:old dir/out->../outside dir/twin:old file:old link->outside/secret outside/ outside/secret:old"

// enter makes a working directory with the tree before, in which dir/twin is a hard link to outside/secret.
func enter(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"dir/file", "file", "outside/secret"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte("old"), 0o644))
	}
	require.NoError(t, os.Symlink("../outside", "dir/out"))
	require.NoError(t, os.Symlink("outside/secret", "link"))
	require.NoError(t, os.Link("outside/secret", "dir/twin"))
}

// changes returns the entries of the working directory that differ from before.
func changes(t *testing.T) string {
	var all []string
	require.NoError(t, filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if link, notLink := os.Readlink(name); notLink == nil {
			name += "->" + link
		} else if entry.IsDir() {
			name += "/"
		} else {
			content, unread := os.ReadFile(name)
			name, err = name+":"+string(content), unread
		}
		if !strings.Contains(" ./ "+before+" ", " "+name+" ") {
			all = append(all, name)
		}
		return err
	}))
	return strings.Join(all, " ")
}

func extract(target, root string, archive io.Reader) error {
	x, err := NewExtraction(target, root, false, func(string, ...any) {})
	if err == nil {
		_, err = x.Read(archive)
	}
	return err
}

func TestWhereADownloadGoes(t *testing.T) {
	for _, c := range []struct{ source, members, target, want, failure string }{
		{"/a", "a", "b", "b:new", ""},
		{"/a", "a", "file", "file:new", ""},
		{"/a", "a", "dir", "dir/a:new", ""},
		{"/a", "a", "dir/out", "outside/a:new", ""}, // the user has named it
		{"/a", "a", "b/", "", "there is no directory b/"},
		{"/a", "a", "b/c", "", "no such file"},
		{"/a", "a", "link", "", "is a link or a device"},
		{"/a", "a", "/dev/null", "", "is a link or a device"},
		{"/a", "a|", "b", "", "nothing to copy"},
		{"/d", "d/ d/a d/p|", "b", "b/ b/a:new", ""},
		{"/d/", "d/ d/a", "b/", "b/ b/a:new", ""},
		{"/d", "d/ d/a", "dir", "dir/d/ dir/d/a:new", ""},
		{"/d", "d/ d/a", "file", "", "cannot copy a directory to the file"},
		{"/d", "d/x/a", "b", "b/ b/x/ b/x/a:new", ""},
		{"/d/.", "./ a file", "dir", "dir/a:new dir/file:new", ""},
		{"/", "./ a", "b/.", "b/ b/a:new", ""},
		{"/d", "d/ d/a d/h=>d/a d/l->/etc", "b", "b/ b/a:new b/h:new b/l->/etc", ""},

		{"/a", "file", ".", "", "outside what is copied"},
		{"/a", "a a/b", ".", "", "exists"},
		{"/d", "d/ d/../file", ".", "", "outside what is copied"},
		{"/d/.", "./ ../file", "dir", "", "outside what is copied"},
		{"/d/.", "./ /file", "dir", "", "outside what is copied"},
		{"/d/.", "./ h=>../file", "dir", "", "outside what is copied"},
		{"/d/.", "./ l->../../../outside l/secret", "dir", "", "escapes"},
		{"/d/.", "./ l->../../../outside h=>l/secret", "dir", "", "escapes"},
		{"/d/.", "./ l->../../../file l", "dir", "dir/l:new", ""},
		{"/d/.", "./ out/secret", "dir", "", "cannot replace each other"},
		{"/out", "out/ out/secret", "dir", "", "cannot replace each other"},
		{"/d/.", "./ twin", "dir", "dir/twin:new", ""},
		{"/link", "link", ".", "link:new", ""},
		{"/dir", "dir", ".", "", "cannot replace each other"},
	} {
		t.Run(fmt.Sprint(c.members, " to ", c.target), func(t *testing.T) {
			enter(t)
			err := extract(c.target, RootOf(c.source), bytes.NewReader(archiveOf(t, c.members)))
			if c.failure == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.failure)
			}
			require.Equal(t, c.want, changes(t))
		})
	}
}

func TestAnInterruptedDownloadChangesNothing(t *testing.T) {
	enter(t)
	whole := archiveOf(t, "./ file sub/ sub/a")
	for length := 0; length < len(whole); length += 128 {
		require.Error(t, extract("dir", Content, bytes.NewReader(whole[:length])), length)
		require.Empty(t, changes(t))
	}
	late := errors.New("a file has shrunk")
	require.ErrorIs(t, extract("dir", Content, io.MultiReader(bytes.NewReader(whole), iotest.ErrReader(late))), late)
	require.Empty(t, changes(t))
	require.NoError(t, extract("dir", Content, iotest.DataErrReader(bytes.NewReader(whole))))
}

func TestADownloadKeepsModesAndTimes(t *testing.T) {
	enter(t)
	require.NoError(t, extract("dir", Content, bytes.NewReader(archiveOf(t, "./ sub/ sub/a"))))
	for name, want := range map[string]string{"dir": "drwxr-xr-x", "dir/sub": "drwxr-x---", "dir/sub/a": "-rwxr-x---"} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().String())
		require.Equal(t, name != "dir", info.ModTime().Unix() == 1000)
	}
}

func TestWalkTakesLinksAsTheyAre(t *testing.T) {
	enter(t)
	require.NoError(t, syscall.Mkfifo("dir/fifo", 0o600))
	warnings := 0
	send := func(source string) error {
		pack := func(to io.Writer) error {
			return Write(to, "name", func(visit Visitor) error { return Walk(source, func(string, ...any) { warnings++ }, visit) })
		}
		return Pipe(pack, func(archive io.Reader) error { return extract(".", "name", archive) })
	}
	require.ErrorContains(t, send("dir/fifo"), "no regular file")
	require.ErrorIs(t, send("absent"), fs.ErrNotExist)
	require.NoError(t, send("dir"))
	require.NoError(t, os.Remove("dir/fifo"))
	require.Equal(t, "name/ name/file:old name/out->../outside name/twin:old", changes(t))
	require.Equal(t, 1, warnings)
}

func FuzzEach(f *testing.F) {
	f.Add(archiveOf(f, "d/ d/a d/h=>d/a d/../x"), "d")
	f.Add(archiveOf(f, "./ a ../x"), Content)
	f.Fuzz(func(t *testing.T, archive []byte, source string) {
		_ = Each(bytes.NewReader(archive), RootOf(source), func(h *tar.Header, _ io.Reader) error { // most are invalid
			require.True(t, filepath.IsLocal(h.Name), h.Name)
			require.True(t, h.Typeflag != tar.TypeLink || filepath.IsLocal(h.Linkname), h.Linkname)
			return nil
		})
	})
}
