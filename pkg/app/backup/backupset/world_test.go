package backupset

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

var newYear = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// snapshot is for a listing that a shop does not write.
func snapshot(id string, hour int, parent, tags string) transfer.Snapshot {
	return transfer.Snapshot{ID: id, Group: "shop", Time: newYear.Add(time.Duration(hour) * time.Hour), Parent: parent, Tags: strings.Fields(tags)}
}

func idsOf(all []transfer.Snapshot) (ids string) {
	for _, s := range all {
		ids += s.ID
	}
	return ids
}

// A shop writes the repository of an application as nodes do.
type shop struct {
	listing []transfer.Snapshot
	now     time.Time
	made    int
	keep    map[string][]string // the tags of each service
}

func newShop() *shop { return &shop{now: newYear, keep: map[string][]string{}} }

// A run is a backup. Its zero value saves db and web on node1 of the cluster "ours".
type run struct {
	cluster, node, id, by string
	services, failed      []string
	tags                  map[string]string // further ones, by service
	skew                  time.Duration     // of its clock
	diesAfter             int               // so many snapshots
	follows               string            // a service with another repository
	isOf080               bool
	restored              *Origin
}

// backUp returns the new snapshots. An hour passes first.
func (w *shop) backUp(r run) []transfer.Snapshot { return w.backUpAfter(time.Hour, r) }

func (w *shop) backUpAfter(pause time.Duration, r run) (made []transfer.Snapshot) {
	w.now, w.made = w.now.Add(pause), w.made+1
	a := Attempt{
		Cluster: cmp.Or(r.cluster, "ours"), Node: cmp.Or(r.node, "node1"), Run: cmp.Or(r.id, fmt.Sprint("run", w.made)), By: cmp.Or(r.by, transfer.BySchedule),
		Now: w.now.Add(r.skew), Services: r.services, Project: []string{"db", "web"}, Restored: r.restored,
	}
	if a.Services == nil {
		a.Services = a.Project
	}
	h, has, lacks := Read(w.listing, "shop"), map[string]string{}, map[string]string{}
	if r.follows != "" {
		lacks[r.follows] = Follows
	}
	id := h.Next(a)
	for _, service := range a.Services {
		if slices.Contains(r.failed, service) {
			lacks[service] = Failed
			continue
		}
		has[service] = fmt.Sprint("point", w.made)
		s := transfer.Snapshot{ID: fmt.Sprintf("%s%d-", service, w.made), Group: "shop", Time: a.Now}
		s.Tags = append([]string{service, transfer.ClusterTag + a.Cluster, transfer.PointTag + has[service]}, strings.Fields(r.tags[service])...)
		if s.Tag(transfer.StateTag) == "" {
			s.Tags = append(s.Tags, transfer.ByTag+a.By)
		}
		if r.isOf080 {
			s.Tags, s.Parent = append(s.Tags, transfer.RunTag+a.Run), w.parentIn080(s)
		} else {
			s.Tags = slices.Concat(s.Tags, id.Tags(), w.keep[service])
		}
		made = append(made, s)
	}
	switch last := len(made) - 1; {
	case r.diesAfter > 0:
		made = made[:r.diesAfter]
	case !r.isOf080 && last >= 0:
		made[last].Tags = append(made[last].Tags, h.Record(a, has, lacks).Tags()...)
	}
	w.listing = append(w.listing, made...)
	return made
}

// parentIn080 returns the service's snapshot with the latest time.
func (w *shop) parentIn080(s transfer.Snapshot) string {
	var parent transfer.Snapshot
	for _, other := range w.listing {
		if other.Service() == s.Service() && other.Tag(transfer.ClusterTag) == s.Tag(transfer.ClusterTag) && other.Time.After(parent.Time) {
			parent = other
		}
	}
	return parent.ID
}

func (w *shop) query(cluster string, past Past, named ...string) Query {
	q := Query{Named: named}
	for _, service := range []string{"db", "web"} {
		q.Sources = append(q.Sources, Source{transfer.Owner{Cluster: cluster, Group: "shop", Service: service}, w.listing, past})
	}
	return q
}

// outcome returns the IDs of the picks, "choose" and the candidates, or the error.
func outcome(c Choice, err error) string {
	var words []string
	if d, isDoubt := errors.AsType[*Doubt](err); isDoubt {
		words = append(words, "choose")
		for _, candidate := range d.Candidates {
			words = append(words, candidate.ID)
		}
	} else if err != nil {
		return err.Error()
	}
	for _, p := range c.Picks {
		words = append(words, cmp.Or(p.ID, "none"))
	}
	return strings.ReplaceAll(strings.Join(words, " "), "-", "")
}

func (w *shop) expire(cluster string, project ...string) (ids []string) {
	ids = Expired(w.listing, Retention{Cluster: cluster, Group: "shop", Project: project})
	w.listing = slices.DeleteFunc(w.listing, func(s transfer.Snapshot) bool { return slices.Contains(ids, s.ID) })
	return ids
}
