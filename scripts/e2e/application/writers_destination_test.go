//go:build full

package application

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A restServer has restic's repositories in memory, and can hold up the uploads to them.
// See https://restic.readthedocs.io/en/stable/100_references.html#rest-backend.
type restServer struct {
	files sync.Map // the bytes of each path
	gate  atomic.Pointer[uploadGate]
}

// An uploadGate lets one upload pass for each value that is sent to pass. Closing open lets all pass.
type uploadGate struct {
	arrived    chan string // "locks", "data", "index" or "snapshots"
	pass, open chan struct{}
}

// hold returns the gate for all further uploads.
func (s *restServer) hold() *uploadGate {
	gate := &uploadGate{arrived: make(chan string), pass: make(chan struct{}), open: make(chan struct{})}
	s.gate.Store(gate)
	return gate
}

func (g *uploadGate) await(kind string) {
	select {
	case g.arrived <- kind:
	case <-g.open:
	}
	select {
	case <-g.pass:
	case <-g.open:
	}
}

func (s *restServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path
	stored, exists := s.files.Load(name)
	switch {
	case r.Method == http.MethodPost:
		if gate := s.gate.Load(); gate != nil {
			gate.await(path.Base(path.Dir(name)))
		}
		content, err := io.ReadAll(r.Body)
		if err == nil && !r.URL.Query().Has("create") { // otherwise its client has gone
			s.files.Store(name, content)
		}
	case r.Method == http.MethodDelete:
		s.files.Delete(name)
	case strings.HasSuffix(name, "/"):
		s.list(w, name)
	case exists:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(stored.([]byte)))
	default:
		http.NotFound(w, r)
	}
}

func (s *restServer) list(w http.ResponseWriter, dir string) {
	type entry struct {
		Name string `json:"name"`
		Size int    `json:"size"`
	}
	entries := []entry{}
	for name, content := range s.files.Range {
		if base, isInDir := strings.CutPrefix(name.(string), dir); isInDir {
			entries = append(entries, entry{base, len(content.([]byte))})
		}
	}
	w.Header().Set("Content-Type", "application/vnd.x.restic.rest.v2")
	_ = json.NewEncoder(w).Encode(entries) // restic tries again
}
