package checkout

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

func TestATokenWorksHoweverItWasSaved(t *testing.T) {
	git := gittest.New(t)
	head := git.Commit("first")
	r := overHTTPS(t, git.Handler(token))
	utf16 := "\xff\xfe" + strings.Join(strings.Split(token+"\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{" " + token + " \n\n", "ann:" + token, ":" + token, token + ":", utf16} {
		r.Credential = []byte(text)
		got, err := r.Head(t.Context())
		assert.NoError(t, err, "%q", text)
		assert.Equal(t, head, got, "%q", text)
	}
}

func TestAServerThatIsNotReadyHasAClearError(t *testing.T) {
	const advertisement = "application/x-git-upload-pack-advertisement"
	responding := func(status int, kind, body string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", kind)
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body) // the client may have gone
		})
	}
	sha256 := gittest.New(t)
	require.NoError(t, os.RemoveAll(sha256.Dir+"/.git"))
	sha256.Git("init", "-q", "-b", "main", "--object-format=sha256")
	sha256.Commit("first")
	for _, row := range []struct {
		server http.Handler
		want   string
	}{
		{gittest.New(t).Handler(token), "has no commit"},
		{sha256.Handler(token), "no SHA-1 IDs"},
		{responding(http.StatusOK, "text/html", "<html>Sign in"), "does not speak Git's protocol"},
		{responding(http.StatusOK, advertisement, "<html>"), "does not speak Git's protocol"},
		{responding(http.StatusOK, advertisement, ""), "ends early"},
		{responding(http.StatusOK, advertisement, "0040cut"), "ends early"},
		{responding(http.StatusTooManyRequests, "text/plain", token), "status 429"},
		{http.RedirectHandler("/fleet/info/refs", http.StatusFound), "redirects too often"},
	} {
		_, err := overHTTPS(t, row.server).Head(t.Context())
		assert.ErrorContains(t, err, row.want)
	}
}

func TestAnOldServerAndATagWithTheNameOfTheBranch(t *testing.T) {
	git := gittest.New(t)
	git.Git("tag", "main", git.Commit("first"))
	head := git.Commit("second")
	backend := git.Handler(token)
	for _, speaksVersion2 := range []bool{false, true} {
		r := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			if !speaksVersion2 {
				request.Header.Del("Git-Protocol")
			}
			backend.ServeHTTP(w, request)
		}))
		r.Settings.Branch = "main"
		reply, _ := fetch(t, r)
		require.Equal(t, head, reply.Commit.ID, reply.Failure)
	}
}

func TestABrokenDownloadIsNoFaultOfTheCommit(t *testing.T) {
	git := gittest.New(t)
	git.Write("web.bu", "text")
	head := git.Commit("first")
	backend := git.Handler(token)
	for name, damage := range map[string]func([]byte) []byte{
		"cut in the pack":   func(body []byte) []byte { return body[:len(body)-30] },
		"cut at its end":    func(body []byte) []byte { return body[:len(body)-4] },
		"with a wrong byte": func(body []byte) []byte { body[len(body)-40] ^= 1; return body },
		"with an error":     func([]byte) []byte { return fmt.Appendf(nil, "0000%04x\x03%s", 5+len(token), token) },
	} {
		r := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			recorded := httptest.NewRecorder()
			backend.ServeHTTP(recorded, request)
			body := recorded.Body.Bytes()
			if request.Method == http.MethodPost {
				body = damage(body)
			}
			w.Header().Set("Content-Type", recorded.Header().Get("Content-Type"))
			_, _ = w.Write(body) // the client may have gone
		}))
		dir := t.TempDir()
		reply := Serve(t.Context(), remote.Request{Repository: r, Head: head, Dir: dir})
		assert.NotEmpty(t, reply.Failure, name)
		assert.NotContains(t, reply.Failure, token, name)
		assert.False(t, reply.IsInvalid, name)
		assert.NoFileExists(t, dir+"/web.bu", name)
	}
}

// Azure DevOps speaks only version 0, and insists on multi_ack. Bitbucket insists on its user.
func TestAServerWithTheDemandsOfAzureDevOpsAndBitbucket(t *testing.T) {
	git := gittest.New(t)
	first := git.Commit("first")
	git.Commit("second")
	head := git.Commit("third")
	backend := git.Handler(token)
	r := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body) // the client notices a part
		request.Body = io.NopCloser(bytes.NewReader(body))
		request.Header.Del("Git-Protocol")
		switch user, _, _ := request.BasicAuth(); {
		case user != "x-token-auth":
			w.WriteHeader(http.StatusUnauthorized)
		case len(body) > 0 && !bytes.Contains(body, []byte("multi_ack")):
			w.WriteHeader(http.StatusBadRequest)
		default:
			backend.ServeHTTP(w, request)
		}
	}))
	require.Len(t, changesOf(t, r, head, first), 2)
	require.Equal(t, remote.Reply{IsAncestor: true}, Serve(t.Context(), remote.Request{Repository: r, Head: head, Earlier: first}))
}

func TestARefusalHasTheServersReasonAndItsWait(t *testing.T) {
	const date = "Wed, 01 Jan 2020 00:00:00 GMT"
	for _, row := range []struct {
		status                 int
		kind, body, retryAfter string
		want                   string
		wait                   time.Duration
	}{
		{429, "text/plain", "slow\ndown, " + token + "\x1b\n", "120", "the server responds with status 429; it says: slow down, ***?", 2 * time.Minute},
		{403, "application/json", `{"message": "rate"}`, "Wed, 01 Jan 2020 00:05:00 GMT", `the server responds with status 403; it says: {"message": "rate"}`, 5 * time.Minute},
		{503, "text/html", "<html>", "999999999", "the server responds with status 503", 24 * time.Hour},
		{403, "text/plain", "use SSO", "soon", "the server denies access (status 403); check the token that --secret names; it says: use SSO", 0},
		{203, "text/html", "<html>Sign in", "", "the server denies access (status 203); check the token that --secret names", 0},
	} {
		r := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			maps.Copy(w.Header(), http.Header{"Content-Type": {row.kind}, "Date": {date}, "Retry-After": {row.retryAfter}})
			w.WriteHeader(row.status)
			_, _ = io.WriteString(w, row.body) // the client may have gone
		}))
		_, err := r.Head(t.Context())
		assert.Equal(t, row.wait, remote.RetryAfter(err))
		reply := Serve(t.Context(), remote.Request{Repository: r, Head: strings.Repeat("1", 40), Dir: t.TempDir()})
		assert.Equal(t, remote.Reply{Failure: row.want, RetryAfter: row.wait}, reply)
	}
}
