package server

import (
	"bytes"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// downloadTimeout frees a connection whose client never finishes. A slower node resumes.
const downloadTimeout = time.Hour

// A repository is the served directory. The server never writes to it.
type repository struct {
	dir string

	mu        sync.Mutex
	timestamp []byte // the file's content when summary was read
	retry     time.Time
	summary   release.Summary
	err       error
}

// current returns what is published now. If that is unreadable, as in the middle of a copy,
// it returns the error AND the last good summary.
func (r *repository) current() (release.Summary, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	timestamp, _ := os.ReadFile(filepath.Join(r.dir, tufclient.TimestampFile)) // Read reports the error
	if bytes.Equal(timestamp, r.timestamp) && time.Now().Before(r.retry) {
		return r.summary, r.err
	}
	summary, err := release.Read(r.dir)
	r.timestamp, r.err, r.retry = timestamp, err, time.Now().Add(time.Second)
	if err == nil {
		r.summary, r.retry = summary, time.Now().Add(time.Minute) // a new root follows its timestamp
	}
	return r.summary, r.err
}

// serve sends a regular file. It lists no directory and follows no link out of the repository.
func (r *repository) serve(w http.ResponseWriter, request *http.Request) {
	name := strings.TrimPrefix(request.URL.Path, "/")
	if strings.Contains(name, "/.") {
		http.NotFound(w, request)
		return
	}
	f, err := os.OpenInRoot(r.dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		http.NotFound(w, request)
		return
	} else if err != nil { // not 404, which would tell nodes that there is no newer root
		http.Error(w, "cannot open the file", http.StatusInternalServerError)
		return
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		http.NotFound(w, request)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if path.Ext(name) != ".json" {
		w.Header().Set("Content-Type", "application/octet-stream")
	}
	if name != tufclient.TimestampFile && name != release.RootFile {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(downloadTimeout))
	http.ServeContent(w, request, "", time.Time{}, f)
}
