package daemon

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/server"
)

// probes answer load balancers, dashboards and Kubernetes whether the member is well, with
// etcd's paths and bodies.
type probes struct {
	member  *server.Server
	timeout time.Duration
	// replicas says that members without a vote serve like the others.
	replicas bool

	good, bad atomic.Uint64 // answers of /health
}

func (p *probes) register(mux *http.ServeMux) {
	mux.HandleFunc("GET /health", p.health)
	for path, checks := range map[string][]check{
		"/livez":  {{"serializable_read", p.readStale}},
		"/readyz": {{"data_corruption", p.notCorrupt}, {"serializable_read", p.readStale}, {"linearizable_read", p.read}, {"non_learner", p.votes}},
	} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { answerChecks(w, r, checks) })
		for _, one := range checks {
			mux.HandleFunc("GET "+path+"/"+one.name, func(w http.ResponseWriter, r *http.Request) { answerChecks(w, r, []check{one}) })
		}
	}
}

func (p *probes) health(w http.ResponseWriter, r *http.Request) {
	body := struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}{Health: "true"}
	if body.Reason = p.trouble(r); body.Reason == "" {
		p.good.Add(1)
		answer(w, http.StatusOK, body)
		return
	}
	p.bad.Add(1)
	body.Health = "false"
	answer(w, http.StatusServiceUnavailable, body)
}

func (p *probes) trouble(r *http.Request) string {
	query := r.URL.Query()
	for _, alarm := range p.member.Alarms() {
		if name := alarm.Alarm.String(); !slices.Contains(query["exclude"], name) {
			return "ALARM " + name
		}
	}
	if query.Get("serializable") == "true" {
		return "" // this member could answer from what it has
	}
	if p.member.Leader() == 0 {
		return "RAFT NO LEADER"
	}
	if err := p.read(r.Context()); err != nil {
		return "RANGE ERROR:" + err.Error()
	}
	return ""
}

type check struct {
	name string
	run  func(context.Context) error
}

func answerChecks(w http.ResponseWriter, r *http.Request, checks []check) {
	var report strings.Builder
	failed := false
	for _, c := range checks {
		if slices.Contains(r.URL.Query()["exclude"], c.name) {
			continue
		}
		if err := c.run(r.Context()); err != nil {
			failed = true
			fmt.Fprintf(&report, "[-]%s failed: %v\n", c.name, err)
		} else {
			fmt.Fprintf(&report, "[+]%s ok\n", c.name)
		}
	}
	if failed {
		http.Error(w, report.String(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.URL.Query().Has("verbose") {
		fmt.Fprint(w, report.String())
	}
	fmt.Fprintln(w, "ok")
}

func (p *probes) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if _, err := p.member.Read(ctx); err != nil {
		return fmt.Errorf("%s", status.Convert(err).Message())
	}
	return p.member.Writable(ctx)
}

// readStale asks for nothing but this member's state, which is there without waiting.
func (p *probes) readStale(context.Context) error {
	select {
	case <-p.member.Done():
		return fmt.Errorf("the member has stopped")
	default:
		return nil
	}
}

func (p *probes) notCorrupt(context.Context) error {
	for _, alarm := range p.member.Alarms() {
		if alarm.Alarm == etcdserverpb.AlarmType_CORRUPT {
			return fmt.Errorf("alarm activated: CORRUPT")
		}
	}
	return nil
}

func (p *probes) votes(context.Context) error {
	if p.member.Status().IsLearner && !p.replicas {
		return fmt.Errorf("not supported for learner")
	}
	return nil
}
