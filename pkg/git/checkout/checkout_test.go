package checkout

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

const token = "s3cret-t0ken"

func overHTTPS(t *testing.T, handler http.Handler) remote.Repository {
	server := httptest.NewUnstartedServer(handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return remote.Repository{Settings: gitsource.Settings{URL: server.URL + "/fleet", CA: string(ca), Secret: "git"}, Credential: []byte("\ufeff" + token + "\r\n")}
}

func overSSH(t *testing.T, git gittest.Repository) remote.Repository {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	file, public := gittest.Key(t)
	key, err := os.ReadFile(file)
	require.NoError(t, err)
	settings := gitsource.Settings{URL: fmt.Sprint("ssh://git@", listener.Addr(), git.Dir), HostKeys: []string{git.ServeSSH(listener, public)}, Secret: "git"}
	return remote.Repository{Settings: settings, Credential: []byte(strings.ReplaceAll(string(key), "\n", "\r\n"))}
}

func fetch(t *testing.T, r remote.Repository) (reply remote.Reply, dir string) {
	t.Helper()
	head, err := r.Head(t.Context())
	require.NoError(t, err)
	dir = t.TempDir()
	return Serve(t.Context(), remote.Request{Repository: r, Head: head, Dir: dir}), dir
}

func TestFilesAndHistoryOverBothTransports(t *testing.T) {
	git := gittest.New(t)
	long := strings.Repeat("a line that the next file shares\n", 500) // so that the pack has a delta
	git.Write("fleet/web.bu", long)
	first := git.Commit("first")
	git.Git("checkout", "-q", "-b", "side")
	side := git.Commit("side")
	git.Git("checkout", "-q", "main")
	second := git.Commit("second")
	git.Write("fleet/db.bu", long+"more")
	git.Write("run.sh", "")
	require.NoError(t, os.Chmod(filepath.Join(git.Dir, "run.sh"), 0o700))
	require.NoError(t, os.Symlink("../run.sh", filepath.Join(git.Dir, "fleet/link")))
	third := git.Commit("third \x1b[2J\n\nbody")
	git.Git("branch", "old", first)

	for name, r := range map[string]remote.Repository{"https": overHTTPS(t, git.Handler(token)), "ssh": overSSH(t, git)} {
		t.Run(name, func(t *testing.T) {
			reply, dir := fetch(t, r)
			require.Equal(t, remote.Reply{Commit: gitsource.Commit{ID: third, Author: "ann@example.com", Subject: "third ?[2J"}, Parents: []string{second}}, reply)
			text, err := os.ReadFile(filepath.Join(dir, "fleet/db.bu"))
			require.NoError(t, err)
			require.Equal(t, long+"more", string(text))
			info, err := os.Stat(filepath.Join(dir, "fleet/link"))
			require.NoError(t, err)
			require.Equal(t, os.FileMode(0o755), info.Mode())

			relation := func(head, earlier string) remote.Reply {
				return Serve(t.Context(), remote.Request{Repository: r, Head: head, Earlier: earlier})
			}
			require.Equal(t, remote.Reply{IsAncestor: true}, relation(third, first))
			require.Equal(t, remote.Reply{}, relation(third, side))
			require.Equal(t, remote.Reply{}, relation(third, strings.Repeat("1", 40)))
			require.Contains(t, relation(second, first).Failure, "has moved")
			r.Settings.Branch = "old"
			require.Equal(t, remote.Reply{IsDescendant: true}, relation(first, third))
			r.Settings.Branch = "ol"
			_, err = r.Head(t.Context())
			require.EqualError(t, err, "it has no branch ol")
			r.Settings.URL += "-gone"
			_, err = r.Head(t.Context())
			require.Regexp(t, "no such repository|does not appear to be a git repository", err)
		})
	}
}

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

func TestAPollDoesNotGrowWithTheRepository(t *testing.T) {
	git := gittest.New(t)
	head := git.Commit("first")
	var refs strings.Builder
	for i := range 300 {
		fmt.Fprintln(&refs, "create", fmt.Sprint("refs/pull/", i), head)
	}
	git.GitWith(refs.String(), "update-ref", "--stdin")
	var sent atomic.Int64
	backend := git.Handler(token)
	r := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		backend.ServeHTTP(countingWriter{w, &sent}, request)
	}))
	got, err := r.Head(t.Context())
	require.NoError(t, err)
	require.Equal(t, head, got)
	require.Less(t, sent.Load(), int64(500))
}

func TestOnlyTheRightServerIsBelievedAndNoErrorHasTheToken(t *testing.T) {
	git := gittest.New(t)
	git.Commit("first")
	var strangers atomic.Int64
	stranger := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { strangers.Add(1) })
	plainServer := httptest.NewServer(stranger)
	defer plainServer.Close()
	redirecting := func(to string) remote.Repository {
		return overHTTPS(t, http.RedirectHandler(to+"/info/refs?token="+token, http.StatusFound))
	}
	unknownCA, wrongToken := overHTTPS(t, stranger), overHTTPS(t, git.Handler("another"))
	unknownCA.Settings.CA = ""
	otherKey, noKey, wrongLogin := overSSH(t, git), overSSH(t, git), overSSH(t, git)
	otherKey.Settings.HostKeys, noKey.Settings.HostKeys, wrongLogin.Credential = wrongLogin.Settings.HostKeys, nil, noKey.Credential
	keyAsToken := overHTTPS(t, stranger)
	keyAsToken.Credential = noKey.Credential
	echoing := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-git-upload-pack-advertisement")
		_, _ = fmt.Fprintf(w, "%04xERR bad %s\x1b", 13+len(token), token)
	}))
	for _, c := range []struct {
		remote.Repository
		want string
	}{
		{unknownCA, "unknown CA"},
		{wrongToken, "denies access"},
		{redirecting(plainServer.URL), "plain HTTP"},
		{redirecting(overHTTPS(t, stranger).Settings.URL), "follow its new URL"},
		{otherKey, "is not one of --known-hosts"},
		{noKey, "is not one of --known-hosts"},
		{wrongLogin, "unable to authenticate"},
		{keyAsToken, "several lines"},
		{echoing, "the server says: bad ***?"},
	} {
		_, err := c.Head(t.Context())
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), token)
	}
	require.Zero(t, strangers.Load())
}

func TestARedirectOnTheSameServerIsFollowed(t *testing.T) {
	git := gittest.New(t)
	head := git.Commit("first")
	routes := http.NewServeMux()
	routes.Handle("/fleet/", git.Handler(token))
	routes.Handle("GET /old/info/refs", http.RedirectHandler("/fleet/info/refs?service=git-upload-pack", http.StatusMovedPermanently))
	r := overHTTPS(t, routes)
	r.Settings.URL = strings.Replace(r.Settings.URL, "/fleet", "/old", 1)
	reply, _ := fetch(t, r)
	require.Equal(t, head, reply.Commit.ID, reply.Failure)
}

func TestSignatures(t *testing.T) {
	git := gittest.New(t)
	r := overHTTPS(t, git.Handler(token))
	ann, annPublic := gittest.Key(t)
	bob, _ := gittest.Key(t)
	pgp, pgpPublic := pgpKey(t)
	otherPGP, _ := pgpKey(t)
	r.Settings.Signers = gitsource.Signers{SSH: []string{annPublic}, PGP: []string{pgpPublic}}
	git.Write("web.bu", "")
	git.Git("config", "gpg.format", "ssh")
	check := func(want string) {
		t.Helper()
		reply, dir := fetch(t, r)
		require.Contains(t, reply.Failure, want)
		require.Equal(t, want != "", reply.IsInvalid, reply.Failure)
		_, err := os.Stat(filepath.Join(dir, "web.bu"))
		require.Equal(t, want == "", err == nil, "only a signed commit is written")
	}
	replaceHead := func(text string) {
		git.Git("update-ref", "HEAD", git.GitWith(text, "hash-object", "-w", "-t", "commit", "--stdin"))
	}
	git.Commit("unsigned")
	check("not signed")
	unsigned := git.Git("cat-file", "commit", "HEAD") + "\n"
	git.Commit("by bob", "-S"+bob)
	check("not one of --signers")
	git.Commit("by ann", "-S"+ann)
	check("")
	replaceHead(strings.Replace(git.Git("cat-file", "commit", "HEAD"), "by ann", "edited", 1) + "\n")
	check("not valid")
	for purpose, want := range map[string]string{"git": "", "file": "not valid"} {
		sign := exec.CommandContext(t.Context(), "ssh-keygen", "-Y", "sign", "-n", purpose, "-f", ann)
		sign.Stdin = strings.NewReader(unsigned)
		signature, err := sign.Output()
		require.NoError(t, err)
		header := "\ngpgsig " + strings.ReplaceAll(strings.TrimSpace(string(signature)), "\n", "\n ") + "\n\n"
		replaceHead(strings.Replace(unsigned, "\n\n", header, 1))
		check(want)
	}
	for key, want := range map[*openpgp.Entity]string{pgp: "", otherPGP: "not one of --signers"} {
		var signature strings.Builder
		require.NoError(t, openpgp.ArmoredDetachSign(&signature, key, strings.NewReader(unsigned), nil))
		header := "\ngpgsig " + strings.ReplaceAll(signature.String(), "\n", "\n ") + "\n\n"
		replaceHead(strings.Replace(unsigned, "\n\n", header, 1))
		check(want)
	}
}

func pgpKey(t *testing.T) (key *openpgp.Entity, public string) {
	key, err := openpgp.NewEntity("Ann", "", "ann@example.com", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
	require.NoError(t, err)
	var text strings.Builder
	block, err := armor.Encode(&text, openpgp.PublicKeyType, nil)
	require.NoError(t, err)
	require.NoError(t, key.Serialize(block))
	require.NoError(t, block.Close())
	return key, text.String()
}

// A tree makes objects that no work tree could give.
type tree struct{ gittest.Repository }

func (g tree) blob(text string) string { return g.GitWith(text, "hash-object", "-w", "--stdin") }

func (g tree) link(name, target string) string { return "120000 blob " + g.blob(target) + "\t" + name }

func (g tree) make(entries ...string) string {
	return g.GitWith(strings.Join(entries, "\n")+"\n", "mktree")
}

func (g tree) dir(name string, entries ...string) string {
	return "040000 tree " + g.make(entries...) + "\t" + name
}

func (g tree) commit(entries ...string) {
	g.Git("update-ref", "HEAD", g.Git("commit-tree", "-m", "made", g.make(entries...)))
}

func TestNothingLeavesTheRepository(t *testing.T) {
	g := tree{gittest.New(t)}
	r := overHTTPS(t, g.Handler(token))
	r.Settings.Path = "fleet"
	outside := t.TempDir()
	file := "100644 blob " + g.blob("text") + "\tweb.bu"
	submodule := "160000 commit " + strings.Repeat("1", 40) + "\tlib"
	for wantFile, entries := range map[string][]string{
		"fleet/absolute": {g.dir("fleet", g.link("absolute", outside))},
		"fleet/relative": {g.dir("fleet", g.link("relative", "../.."))},
		"fleet/chain":    {g.link("top", "."), g.dir("fleet", g.link("chain", "../top/.."))},
		"fleet/missing":  {g.dir("fleet", g.link("missing", outside+"/missing"))},
		"fleet/lib":      {g.dir("fleet", submodule)},
		"fleet":          {g.link("fleet", outside)},
		"fleet/a":        {g.dir("fleet", g.dir("a", g.dir("..", file)))},
		"fleet/b":        {g.dir("fleet", g.dir("b", g.link("twice", outside), g.dir("twice", file)))},
	} {
		g.commit(entries...)
		reply, _ := fetch(t, r)
		require.True(t, reply.IsInvalid, "%s: %s", wantFile, reply.Failure)
		require.Equal(t, wantFile, reply.File, reply.Failure)
	}
	written, err := os.ReadDir(outside)
	require.NoError(t, err)
	require.Empty(t, written)

	g.commit(g.dir("fleet", file), g.link("elsewhere", outside), submodule)
	reply, dir := fetch(t, r)
	require.Empty(t, reply.Failure)
	for _, name := range []string{"elsewhere", "lib"} {
		_, err := os.Stat(filepath.Join(dir, name))
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrNotExist, "a mount of it would become an empty directory")
	}
	g.commit(file)
	reply, _ = fetch(t, r)
	require.Equal(t, "the commit has no such directory", reply.Failure)
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte("PACK\x00\x00\x00\x02\x00\x00\x00\x01\x30\x78\x9c\x03\x00\x00\x00\x00\x01"))
	f.Fuzz(func(t *testing.T, pack []byte) {
		objects, err := unpack(pack)
		require.True(t, (objects == nil) == (err != nil))
	})
}

func TestATextThatIsNoCommitIsUnrelated(t *testing.T) {
	git := gittest.New(t)
	head := git.Commit("first")
	r := overHTTPS(t, git.Handler(token))
	for _, earlier := range []string{"none", "a\nb", strings.Repeat("z", 40)} {
		require.Equal(t, remote.Reply{}, Serve(t.Context(), remote.Request{Repository: r, Head: head, Earlier: earlier}), earlier)
	}
}
