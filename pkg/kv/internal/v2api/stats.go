package v2api

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// counts is what this member was asked since it started.
type counts struct {
	gets   outcome
	writes [v2store.OpCompareDelete + 1]outcome
}

type outcome struct{ good, bad atomic.Int64 }

func (o *outcome) add(err error) {
	if err != nil {
		o.bad.Add(1)
	} else {
		o.good.Add(1)
	}
}

func (a *api) storeStats(w http.ResponseWriter, r *http.Request) {
	answer := map[string]int64{"watchers": a.server.Measures().V2Watchers.Load(), "expireCount": int64(a.server.Measures().Expired.Load())}
	for name, outcomes := range map[string][]*outcome{
		"gets":             {&a.counts.gets},
		"sets":             {&a.counts.writes[v2store.OpSet]},
		"create":           {&a.counts.writes[v2store.OpCreate], &a.counts.writes[v2store.OpInOrder]},
		"update":           {&a.counts.writes[v2store.OpUpdate]},
		"compareAndSwap":   {&a.counts.writes[v2store.OpSwap]},
		"delete":           {&a.counts.writes[v2store.OpDelete]},
		"compareAndDelete": {&a.counts.writes[v2store.OpCompareDelete]},
	} {
		for _, o := range outcomes {
			answer[name+"Success"] += o.good.Load()
			answer[name+"Fail"] += o.bad.Load()
		}
	}
	reply(w, http.StatusOK, answer)
}

func (a *api) selfStats(w http.ResponseWriter, r *http.Request) {
	state := "StateFollower"
	if a.server.Leader() == a.server.ID() {
		state = "StateLeader"
	}
	name := a.server.Cluster().Member(a.server.ID()).GetName()
	measures := a.server.Measures()
	since := time.Unix(0, measures.LeaderSince.Load())
	reply(w, http.StatusOK, map[string]any{
		"name": name, "id": strconv.FormatUint(a.server.ID(), 16), "state": state, "startTime": a.started,
		"leaderInfo":           map[string]any{"leader": strconv.FormatUint(a.server.Leader(), 16), "startTime": since, "uptime": time.Since(since).String()},
		"recvAppendRequestCnt": measures.AppendsIn.Load(), "sendAppendRequestCnt": measures.AppendsOut.Load(),
	})
}

func (a *api) leaderStats(w http.ResponseWriter, r *http.Request) {
	if a.server.Leader() != a.server.ID() {
		refuse(w, http.StatusForbidden, "not current leader")
		return
	}
	followers := map[string]any{}
	for _, m := range a.server.Members() {
		if m.ID == a.server.ID() {
			continue
		}
		t := a.server.Traffic(m.ID)
		followers[strconv.FormatUint(m.ID, 16)] = map[string]any{
			"counts":  map[string]uint64{"success": t.Sent, "fail": t.Lost},
			"latency": map[string]float64{"current": t.Last, "average": t.Mean, "standardDeviation": t.Deviation, "minimum": t.Least, "maximum": t.Most},
		}
	}
	reply(w, http.StatusOK, map[string]any{"leader": strconv.FormatUint(a.server.ID(), 16), "followers": followers})
}
