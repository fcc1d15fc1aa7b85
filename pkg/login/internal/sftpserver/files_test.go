package sftpserver

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
)

// connect starts a session in a new directory, which is also the test's.
func connect(t *testing.T) (client *sftp.Client, dir string) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	t.Chdir(dir)
	near, far := net.Pipe()
	go func() {
		_ = Session{Options: sftpoptions.Options{Umask: -1, Directory: dir}, In: far, Out: far, Err: os.Stderr}.Serve() // the client sees a failure
		_ = far.Close()
	}()
	client, err = sftp.NewClientPipe(near, near)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client, dir
}

func requireText(t *testing.T, name, want string) {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, string(text))
}

func TestAppendingIgnoresTheOffset(t *testing.T) {
	client, _ := connect(t)
	_, err := client.OpenFile("missing/log", os.O_WRONLY|os.O_APPEND)
	require.ErrorIs(t, err, os.ErrNotExist)
	open := func(flags int) *sftp.File {
		file, err := client.OpenFile("log", os.O_WRONLY|os.O_CREATE|flags)
		require.NoError(t, err)
		return file
	}
	first, second, plain := open(os.O_APPEND), open(os.O_APPEND), open(0)
	for _, w := range []struct {
		file *sftp.File
		text string
	}{{first, "one "}, {second, "two "}, {first, "three"}, {plain, "O"}} {
		_, err := w.file.WriteAt([]byte(w.text), 0)
		require.NoError(t, err)
	}
	require.NoError(t, first.Close())
	requireText(t, "log", "One two three")
}

func TestAPathIsResolvedAsByTheKernel(t *testing.T) {
	client, dir := connect(t)
	require.NoError(t, os.MkdirAll("releases/1", 0o700))
	require.NoError(t, client.Symlink("releases/1", "current"))
	require.NoError(t, os.WriteFile("a", []byte("outer"), 0o600))

	file, err := client.Create("current/../a")
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.NoError(t, client.Rename("current/../a", "current/../b"))
	require.NoError(t, client.Link("current/../b", "current/../c"))
	require.NoError(t, client.PosixRename("current/../b", "current/../a"))
	require.NoError(t, client.Remove("current/../a"))
	requireText(t, "a", "outer")
	requireText(t, "releases/c", "")

	for path, want := range map[string]string{".": dir, "": dir, "current": dir + "/releases/1", dir + "/current/../new": dir + "/releases/new"} {
		resolved, err := client.RealPath(path)
		require.NoError(t, err)
		require.Equal(t, want, resolved)
	}
}

// exchange sends requests to a new session, and returns the codes of the responses that are a status.
func exchange(t *testing.T, options sftpoptions.Options, requests ...body) (codes []uint32) {
	var in body
	for _, r := range requests {
		in = in.string(string(r))
	}
	var out bytes.Buffer
	options.Umask = -1
	require.NoError(t, Session{Options: options, In: bytes.NewReader(in), Out: &out, Err: io.Discard}.Serve())
	for responses := (decoder{rest: out.Bytes()}); len(responses.rest) > 0; {
		if packet := responses.bytes(); packet[0] == typeStatus {
			codes = append(codes, (&decoder{rest: packet[5:]}).uint32())
		}
	}
	return codes
}

func packet(kind byte) body { return body{kind}.uint32(1) }

func TestAHandleKeepsItsFileAfterARename(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("log", nil, 0o600))
	require.NoError(t, os.WriteFile("next", nil, 0o600))
	codes := exchange(t, sftpoptions.Options{},
		packet(3).string("log").uint32(3).uint32(0),
		packet(18).string("next").string("log"),
		packet(18).string("log").string("log.1"),
		packet(18).string("next").string("log"),
		packet(10).string("1").uint32(hasTimes).uint32(5).uint32(6))
	require.Equal(t, []uint32{4, 0, 0, 0}, codes, "only the rename onto an existing file fails")
	for name, isSet := range map[string]bool{"log.1": true, "log": false} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, isSet, info.ModTime().Equal(time.Unix(6, 0)), name)
	}
}

func TestADirectoryListsItsDotEntriesOnce(t *testing.T) {
	dir := t.TempDir()
	s := &server{handles: map[string]*handle{}, accounts: func() *account.Database { return &account.Database{} }}
	_, err := s.opendir(request{path: dir})
	require.NoError(t, err)
	r := request{handle: s.handles["1"]}
	listing, err := s.readdir(r)
	require.NoError(t, err)
	entries := decoder{rest: listing.body}
	require.EqualValues(t, 2, entries.uint32())
	for _, name := range []string{".", ".."} {
		require.Equal(t, name, string(entries.bytes()))
		require.Regexp(t, "^d", string(entries.bytes()))
		entries.attributes()
	}
	_, err = s.readdir(r)
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, r.handle.Close())
}

func TestAMissingDirectoryDoesNotExpand(t *testing.T) {
	t.Chdir(t.TempDir())
	expand := func(path string) body {
		return packet(typeExtended).string("expand-path" + extensionSuffix).string(path)
	}
	require.Empty(t, exchange(t, sftpoptions.Options{}, expand("~"), expand("~/"), expand("~/new-file")))
	require.Equal(t, []uint32{2}, exchange(t, sftpoptions.Options{}, expand("~/missing/")))
}

func TestEachListOfDeniedRequestsCounts(t *testing.T) {
	t.Chdir(t.TempDir())
	options, err := sftpoptions.Parse([]string{"-P", "remove", "-P", "rmdir"})
	require.NoError(t, err)
	require.Equal(t, []uint32{3, 3}, exchange(t, options, packet(13).string("a"), packet(15).string("a")))
}

func TestTheLogSaysWhatHasHappened(t *testing.T) {
	r := request{path: "/a\n", second: "/b", number: openWrites}
	require.Equal(t, `"/a\n" to "/b" for writing failed: "permission denied"`, r.describe(os.ErrPermission))
}

// FuzzReadOnly gives a session with an open file one more request.
func FuzzReadOnly(f *testing.F) {
	for _, flags := range []uint32{2, 8, 16} {
		f.Add([]byte(packet(3).string("a").uint32(flags | 1).uint32(0)))
	}
	for _, o := range operations() {
		start := packet(o.kind)
		if o.version != "" {
			start = packet(typeExtended).string(o.name + extensionSuffix)
		}
		f.Add([]byte(start))
		f.Add(bytes.Clone(start.string("a").string("b")))
		f.Add(bytes.Clone(start.string("a").uint32(hasMode).uint32(0)))
		f.Add(bytes.Clone(start.string("1").uint32(hasMode).uint32(0)))
	}
	dir := f.TempDir()
	require.NoError(f, os.WriteFile(dir+"/a", []byte("kept"), 0o600))
	f.Fuzz(func(t *testing.T, request []byte) {
		if len(request) < 5 || len(request) > maxPacket || bytes.ContainsAny(request, "/~") { // it stays in its directory
			return
		}
		exchange(t, sftpoptions.Options{ReadOnly: true, Directory: dir}, packet(3).string("a").uint32(1).uint32(0), request)
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, entries, 1)
		info, err := entries[0].Info()
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
		requireText(t, dir+"/a", "kept")
	})
}
