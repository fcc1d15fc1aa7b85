package server

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

const (
	maxRows      = 1000
	expiryNotice = 3 * 24 * time.Hour
)

type status struct {
	AppID    string             `json:"appId"`
	Warnings []string           `json:"warnings,omitempty"`
	Groups   []*groupStatus     `json:"groups"`
	Channels []string           `json:"channels"`
	Releases []manifest.Release `json:"releases"`
	Roles    []release.Role     `json:"roles"`

	OtherPlatforms map[manifest.Platform][]manifest.Release `json:"otherPlatforms,omitempty"`
}

func (s *Server) getStatus(*http.Request) (status, error) { return s.status(), nil }

func (s *Server) status() status {
	published, errRead := s.repository.current()
	result := status{AppID: omaha.DefaultAppID, Channels: channels(published.Manifest), Releases: published.Releases, Roles: published.Roles}
	result.OtherPlatforms = published.OtherPlatforms
	for _, err := range []error{errRead, s.flush()} {
		if err != nil {
			result.Warnings = append(result.Warnings, err.Error())
		}
	}
	if first := slices.MinFunc(published.Roles, func(a, b release.Role) int { return a.Expires.Compare(b.Expires) }); first.Expires.Sub(s.now()) < expiryNotice {
		result.Warnings = append(result.Warnings, fmt.Sprintf("nodes cannot update after %s, the expiry of the %s metadata: see 'updatectl release refresh --help'", first.Expires.Format("2006-01-02 15:04 MST"), first.Name))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.nodes) >= s.config.MaxNodes {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the limit of %d nodes is reached, and failures of further nodes do not count: raise --max-nodes", s.config.MaxNodes))
	}
	if s.hasTokenless() {
		result.Warnings = append(result.Warnings, tokenlessWarning)
	}
	result.Groups = s.census(published.Manifest)
	return result
}

type nodeList struct {
	Total int          `json:"total"` // matches, before the limit
	Nodes []nodeStatus `json:"nodes"`
}

type nodeStatus struct {
	*policy.Node
	Hold string `json:"hold,omitempty"`
}

func (s *Server) getNodes(r *http.Request) (nodeList, error) {
	limit, err := rowLimit(r)
	if err != nil {
		return nodeList{}, err
	}
	group, after, search := r.FormValue("group"), r.FormValue("after"), strings.ToLower(strings.TrimSpace(r.FormValue("search")))
	found := func(text string) bool { return strings.Contains(strings.ToLower(text), search) }
	published, _ := s.repository.current()
	s.mu.Lock()
	defer s.mu.Unlock()
	var ids []string
	for id, n := range s.nodes {
		if id > after && selects(group, n.Group) && slices.ContainsFunc([]string{id, n.Alias, n.Version, string(n.State), string(n.Platform)}, found) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	list := nodeList{Total: len(ids), Nodes: []nodeStatus{}}
	for _, id := range ids[:min(limit, len(ids))] {
		n := *s.nodes[id]
		_, hold := s.groups[n.Group].Offer(published.Manifest, &n, s.now())
		list.Nodes = append(list.Nodes, nodeStatus{&n, hold})
	}
	return list, nil
}

func (s *Server) deleteNode(r *http.Request) (*policy.Node, error) {
	s.mu.Lock()
	n := s.nodes[r.PathValue("id")]
	if n != nil {
		s.forget(n.ID)
	}
	s.mu.Unlock()
	if n == nil {
		return nil, refuse(http.StatusNotFound, "cannot find the node %q", r.PathValue("id"))
	}
	return n, s.flush()
}

func (s *Server) getLog(bucket string) func(*http.Request) ([]event, error) {
	return func(r *http.Request) ([]event, error) {
		limit, err := rowLimit(r)
		if err != nil {
			return nil, err
		}
		_ = s.flush() // status reports a failure; what is stored is still worth showing
		events := []event{}
		err = readLog(s.store, bucket, 1, func(e event) bool {
			if selects(r.FormValue("group"), e.Group) && selects(r.FormValue("node"), e.Node) {
				events = append(events, e)
			}
			return len(events) < limit
		})
		return events, err
	}
}

// A point is the number of nodes on each version at one time.
type point struct {
	Time     time.Time      `json:"time"`
	Versions map[string]int `json:"versions"`
}

// getTimeline returns points from the oldest to the present, thinned to a day's worth.
func (s *Server) getTimeline(r *http.Request) ([]point, error) {
	since, err := manifest.ParseDuration(cmp.Or(r.FormValue("since"), "1d"))
	if err != nil {
		return nil, refusal{err, http.StatusBadRequest}
	}
	published, _ := s.repository.current()
	s.mu.Lock()
	present := s.sample(published.Manifest)
	s.mu.Unlock()
	var points []point
	add := func(counts sample) bool {
		if present.Time.Sub(counts.Time) > since {
			return false
		}
		p := point{counts.Time, map[string]int{}}
		for group, versions := range counts.Groups {
			if selects(r.FormValue("group"), group) {
				for version, count := range versions {
					p.Versions[version] += count
				}
			}
		}
		points = append(points, p)
		return true
	}
	add(present)
	err = readLog(s.store, samplesBucket, max(1, int(min(since, retention)/(24*time.Hour))), add)
	slices.Reverse(points)
	return points, err
}

func selects(filter, value string) bool { return filter == "" || filter == value }

func rowLimit(r *http.Request) (int, error) {
	limit, err := strconv.Atoi(cmp.Or(r.FormValue("limit"), "100"))
	if err != nil || limit < 1 || limit > maxRows {
		return 0, refuse(http.StatusBadRequest, "cannot use the limit %q: it must be from 1 to %d", r.FormValue("limit"), maxRows)
	}
	return limit, nil
}
