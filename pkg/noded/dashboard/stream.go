package dashboard

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	minInterval = 250 * time.Millisecond // between two snapshots
	probeEvery  = 5 * time.Second        // for a quorum; also the stream's heartbeat
	readTimeout = 5 * time.Second
)

// A message is one line of the stream.
type message struct {
	Problem  string    `json:"problem,omitempty"`
	Snapshot *snapshot `json:"snapshot,omitempty"` // absent if nothing has changed
	// IsUnreadable says that no replica has responded, so not even the last snapshot's lack of a quorum is known to last.
	IsUnreadable bool `json:"unreadable,omitempty"`
}

type snapshot struct {
	Problems []overview.Problem `json:"problems"`
	Nodes    []overview.Node    `json:"nodes"`
	Store    overview.Store     `json:"store"`
	Groups   []groupStatus      `json:"groups"`
	Upgrades []upgradeStatus    `json:"upgrades"`
	Services []service.Instance `json:"services"`
	Events   eventPage          `json:"events"`
	Keys     page               `json:"keys"`

	Rebooting []string  `json:"rebooting"` // the nodes that are down for a planned reboot
	Followed  *followed `json:"followed,omitempty"`
}

type followed struct {
	gitsource.State
	Repository  string `json:"repository"`
	IsRehearsal bool   `json:"rehearsal,omitempty"`
}

type upgradeStatus struct {
	upgrades.Status
	OnPause bool `json:"onPause,omitempty"`
}

// A viewer is one browser, with the pages that it has turned to.
type viewer struct {
	keys         *browser
	events       *eventPager
	out          http.ResponseWriter
	knowsProblem bool // the last message had one
}

func (v *viewer) send(m message) error {
	v.knowsProblem = m.Problem != ""
	if err := json.NewEncoder(v.out).Encode(m); err != nil {
		return err
	}
	return http.NewResponseController(v.out).Flush()
}

type groupStatus struct {
	rollout.Status
	Limits   rollout.Revision `json:"limits"`
	Strategy string           `json:"strategy"`
	Summary  string           `json:"summary"`
}

// read needs no quorum, so the page still shows a cluster that has lost it.
func (s *Server) read(ctx context.Context, v *viewer, quorum bool) (_ *snapshot, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	cluster, err := overview.ReadCopy(ctx, s.store, quorum)
	if err != nil {
		return nil, 0, err
	}
	now := &snapshot{Store: cluster.Store, Groups: []groupStatus{}, Upgrades: []upgradeStatus{}}
	for _, u := range cluster.Upgrades.Statuses() {
		now.Upgrades = append(now.Upgrades, upgradeStatus{u, u.IsPaused})
	}
	if r := cluster.Followed(); r.Settings.URL != "" {
		now.Followed = &followed{r.State, r.Settings.Source(), r.IsRehearsal}
	}
	groups, groupsErr := records.List(ctx, s.store)
	now.Nodes = cluster.WithLags(groups)
	now.Problems = cluster.Problems(groups)
	for _, g := range groups {
		if !g.Gone() {
			now.Groups = append(now.Groups, groupStatus{g, g.Limits(), g.Limits().Strategy.String(), g.Summary()})
		}
	}
	var servicesErr, eventsErr, rebootsErr error
	now.Events, eventsErr = v.events.read(ctx, s.store)
	now.Rebooting, rebootsErr = readRebooting(ctx, s.store, cluster.Nodes)
	now.Services, servicesErr = discovery.List(ctx, s.store, "")
	now.Keys, err = v.keys.read(ctx, s.store)
	return now, cluster.Revision, errors.Join(groupsErr, servicesErr, eventsErr, rebootsErr, err)
}

// stream sends a message after each change, and at least every probeEvery.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	from, err := hex.DecodeString(r.FormValue("from"))
	if err != nil {
		http.Error(w, "cannot read the parameter from: it is a key in hexadecimal", http.StatusBadRequest)
		return
	}
	v := &viewer{
		keys:   &browser{prefix: r.FormValue("prefix"), from: string(from)},
		events: &eventPager{filter: r.FormValue("filter"), from: r.FormValue("event")},
		out:    w,
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	for r.Context().Err() == nil {
		err := s.follow(r.Context(), v)
		if err != nil {
			err = v.send(message{Problem: "Cannot read the store: " + err.Error() + ".", IsUnreadable: true})
		}
		if err != nil {
			return
		}
		clock.Sleep(r.Context(), time.Second)
	}
}

// follow returns when a read, a watch or the browser fails.
func (s *Server) follow(ctx context.Context, v *viewer) error {
	v.keys.shown = nil // a restored store gives its revisions to other values
	problem := s.checkQuorum(ctx, v)
	now, revision, err := s.read(ctx, v, problem == "")
	if err != nil {
		return err
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wake, ended := make(chan struct{}, 1), make(chan struct{})
	watcher.Go(func() {
		defer close(ended)
		_ = mirror.Watch(ctx, s.store, watched(v.keys), revision, func([]*mvccpb.Event) bool { // the next read says what is wrong
			tasks.Wake(wake)
			return true
		})
	})
	probe := time.NewTicker(probeEvery)
	defer probe.Stop()
	var sent []byte
	for {
		m := message{Problem: problem}
		text, _ := json.Marshal(now) // send reports the error
		if !bytes.Equal(text, sent) {
			m.Snapshot, sent = now, text
		}
		if err := v.send(m); err != nil {
			return err
		}
		time.Sleep(minInterval)
		select {
		case <-ended:
			return nil
		case <-probe.C: // the quorum, the leader and the alarms change without a key
			problem = s.checkQuorum(ctx, v)
		case <-wake:
		}
		now, _, err = s.read(ctx, v, problem == "")
		if err != nil {
			return err
		}
	}
}

// watched returns the ranges that the page shows.
func watched(keys *browser) []keyspace.Range {
	ranges := lists.Map(append(overview.Prefixes(), layout.Rollouts, layout.Services, layout.Events, layout.Reboots), keyspace.Prefix)
	for _, span := range keys.spans() {
		ranges = append(ranges, keyspace.Range{Key: span.start, End: span.end})
	}
	return ranges
}

// checkQuorum tells the viewer of a new problem at once, because the read that follows may take as long again to fail.
func (s *Server) checkQuorum(ctx context.Context, v *viewer) (problem string) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if _, err := registry.FormatKey.Fetch(ctx, s.store); err == nil {
		return ""
	}
	problem = "The store has no quorum or cannot be reached."
	if !v.knowsProblem {
		_ = v.send(message{Problem: problem}) // the next message fails too
	}
	return problem
}
