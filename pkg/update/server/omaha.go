package server

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

// Limits on what a node, which may be anybody, can make the server do and store.
const (
	maxElements = 8  // applications in a request, and events of each
	maxName     = 64 // bytes in a machine ID, alias or version
)

func (s *Server) postUpdate(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	request, err := omaha.ReadRequest(r.Body)
	if len(request.Apps) > maxElements || slices.ContainsFunc(request.Apps, func(a omaha.AppRequest) bool { return len(a.Events) > maxElements }) {
		err = fmt.Errorf("cannot handle more than %d applications or events in a request", maxElements)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	origin := "http://" + r.Host
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		origin = "https://" + r.Host
	}
	published, _ := s.repository.current() // nodes check a stale offer against the signed manifest
	response := omaha.Response{Protocol: omaha.Protocol, Server: "corebox"}
	response.DayStart.ElapsedSeconds = strconv.FormatInt(s.now().Unix()%86400, 10)
	for _, app := range request.Apps {
		reply, counted := s.respond(app, s.hasNodeToken(r), published.Manifest, origin)
		if counted {
			_ = s.flush() // so that a halt survives a crash; Serve retries and logs a failure
		}
		response.Apps = append(response.Apps, reply)
	}
	w.Header().Set("Content-Type", "text/xml; charset=utf-8")
	_ = xml.NewEncoder(w).Encode(response) // the client is gone
}

// respond handles one application's part of a request; counted says that it held a failure
// that counts towards a halt.
func (s *Server) respond(app omaha.AppRequest, hasToken bool, m manifest.Manifest, origin string) (reply omaha.AppResponse, counted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply = omaha.AppResponse{ID: app.ID, Status: omaha.StatusOK}
	g := s.groups[app.Track]
	switch {
	case !omaha.SameApp(app.ID, omaha.DefaultAppID):
		reply.Status = omaha.StatusUnknownApp
	case g == nil:
		reply.Status = omaha.StatusUnknownGroup
	case !isName(app.MachineID) || !isName(app.Version) || !isPlatform(app.Platform):
		reply.Status = omaha.StatusUnregistered
	}
	if reply.Status != omaha.StatusOK {
		return reply, false
	}
	n, tracked := s.register(app, hasToken)
	for _, wire := range app.Events {
		if e, ok := wire.Event(); ok && tracked {
			e.Version = omaha.Printable(e.Version, maxName)
			counted = s.record(g, n, e) || counted
		}
		reply.Events = append(reply.Events, omaha.Ack{Status: omaha.StatusOK})
	}
	if app.Ping != nil {
		reply.Ping = &omaha.Ack{Status: omaha.StatusOK}
	}
	if app.UpdateCheck != nil {
		release, hold := g.Offer(m, n, s.now())
		reply.UpdateCheck = &omaha.UpdateCheck{Status: omaha.StatusNoUpdate, Hold: hold}
		if release.Image.Version != "" {
			n.Offered, reply.UpdateCheck = release.Image.Version, offer(release, origin)
		}
	}
	return reply, counted
}

func isName(text string) bool { return text != "" && text == omaha.Printable(text, maxName) }

func isPlatform(text string) bool {
	_, err := manifest.ParsePlatform(text)
	return text == "" || err == nil
}

// register returns the node's record. When the table is full, a new node gets a temporary
// one: a flood of invented IDs then neither displaces known nodes nor locks out real ones.
//
// A request without the token gets a temporary record too, so it changes nothing. The exception is a node that was
// recorded before tokens were needed. Its machine ID identifies it until it has sent the token once.
func (s *Server) register(app omaha.AppRequest, hasToken bool) (n *policy.Node, tracked bool) {
	n, isKnown := s.nodes[app.MachineID]
	tracked = isKnown && (hasToken || !n.HasToken)
	if !tracked {
		n = &policy.Node{ID: app.MachineID, State: policy.Idle}
		tracked = hasToken && len(s.nodes) < s.config.MaxNodes
	}
	n.HasToken = hasToken
	if !hasToken {
		s.noteTokenless()
	}
	if n.Group != app.Track {
		n.Group, n.Offered = app.Track, ""
	}
	n.Alias, n.Version, n.LastSeen = omaha.Printable(app.Alias, maxName), omaha.FromSemver(app.Version), s.now()
	n.Platform = manifest.Platform(app.Platform)
	if tracked {
		s.nodes[n.ID], s.unsaved.nodes[n.ID] = n, true
	} else {
		s.untracked.Add(1)
	}
	return n, tracked
}

const tokenlessWarning = "nodes ask for updates without the node token, so their failures may halt no rollout: " +
	"set OMAHA_URL=https://node:TOKEN@HOST/v1/update on them"

// noteTokenless starts or prolongs the warning. The caller holds mu.
func (s *Server) noteTokenless() {
	if !s.hasTokenless() {
		s.config.Log.Warn(tokenlessWarning)
	}
	s.tokenless = s.now()
}

// hasTokenless reports whether a node has come without the token in the last day. The caller holds mu.
func (s *Server) hasTokenless() bool { return s.now().Sub(s.tokenless) < 24*time.Hour }

func offer(r manifest.Release, origin string) *omaha.UpdateCheck {
	full, _ := r.Payload("")
	dir, name := path.Split(tufclient.TargetFile(full.Path, full.Info.SHA256))
	return &omaha.UpdateCheck{
		Status: omaha.StatusOK,
		URLs:   &omaha.URLs{URLs: []omaha.URL{{Codebase: origin + "/" + dir}}},
		Manifest: &omaha.Manifest{
			Version:  omaha.ToSemver(r.Image.Version),
			Packages: []omaha.Package{{Name: name, SHA256: full.Info.SHA256, Size: full.Info.Size, Required: true}},
		},
	}
}
