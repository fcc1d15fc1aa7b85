package v2api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// maxBody is what a request's form may hold. In one, a byte of a value is up to three.
const maxBody = 3 * maxValue

// maxValue is the largest value, as in the v3 API.
const maxValue = 3 << 19

func (a *api) keys(w http.ResponseWriter, r *http.Request, path string) {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete:
	default:
		w.Header().Set("Allow", "HEAD,GET,PUT,POST,DELETE")
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	if r.URL.RawQuery != "" || r.ContentLength != 0 {
		r.Body = http.MaxBytesReader(w, r.Body, maxBody)
		if err := r.ParseForm(); err != nil {
			a.fail(w, &v2store.Error{Code: v2store.InvalidForm, Cause: err.Error()})
			return
		}
	}
	request, err := parse(r.Method, path, r.Form, time.Now())
	if err == nil {
		err = a.serve(w, r, request)
	}
	if err != nil {
		a.fail(w, err)
	}
}

// serve returns an error while nothing is written.
func (a *api) serve(w http.ResponseWriter, r *http.Request, request *request) error {
	if request.wait {
		if err := a.mayRead(r, request.path, request.recursive); err != nil {
			return err
		}
		return a.wait(w, r, request)
	}
	ctx, cancel := context.WithTimeout(r.Context(), a.config.Timeout)
	defer cancel()
	if request.write != nil {
		return a.write(ctx, w, r, request)
	}
	return a.read(ctx, w, r, request)
}

func (a *api) read(ctx context.Context, w http.ResponseWriter, r *http.Request, request *request) error {
	view := a.server.View()
	if request.quorum {
		var err error
		if view, err = a.server.Read(ctx); err != nil {
			return err
		}
	}
	view = policy.Of(r.Context()).View(view, []byte(request.path), []byte(request.path+"0")) // '0' follows '/'
	node, err := v2store.Get(view, request.path, request.dir || request.recursive)
	a.counts.gets.add(err)
	a.server.Measures().Ranges.Add(1)
	if err := a.mayRead(r, request.path, node.Dir); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	a.head(w, view.Rev)
	return a.encoder(w).Get(view, node, request.recursive)
}

func (a *api) write(ctx context.Context, w http.ResponseWriter, r *http.Request, request *request) error {
	if max(len(request.write.Value), len(request.write.PrevValue)) > maxValue {
		return &v2store.Error{Code: v2store.InvalidForm, Cause: "the value is larger than 1.5 MiB"}
	}
	if err := v2store.Permit(request.write.Path, true, policy.Of(r.Context()).Write); err != nil {
		return err
	}
	change := v2store.Wrap(request.write)
	var err error
	if change.Header, err = a.header(r); err != nil {
		return err
	}
	response, err := a.server.Do(ctx, change)
	if err != nil {
		return err
	}
	answer := response.(*v2store.Answer)
	a.counts.writes[request.write.Op].add(answer.Err)
	if answer.Err != nil {
		return answer.Err
	}
	a.head(w, answer.Header.Revision)
	if answer.Event.New() {
		w.WriteHeader(http.StatusCreated)
	}
	if request.noValue && request.write.Op != v2store.OpDelete && request.write.Op != v2store.OpCompareDelete {
		return a.encoder(w).Action(&answer.Event)
	}
	return a.encoder(w).Event(&answer.Event)
}

// head sets the headers that go with every answer about keys.
func (a *api) head(w http.ResponseWriter, rev int64) {
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("X-Etcd-Index", strconv.FormatInt(rev, 10))
	header.Set("X-Raft-Index", strconv.FormatUint(a.server.Applied(), 10))
	header.Set("X-Raft-Term", strconv.FormatUint(a.server.Header(rev).RaftTerm, 10))
}

func (a *api) encoder(w http.ResponseWriter) *v2store.Encoder {
	now := time.Now()
	return &v2store.Encoder{W: w, Now: now, Left: func(id int64) int64 {
		// Only the leader counts the time; what a lease began with is the most that is left.
		l, left, err := a.server.Leases().Left(id, now)
		if err != nil {
			return l.TTL
		}
		return left
	}}
}

// fail answers with an error in etcd's form.
func (a *api) fail(w http.ResponseWriter, err error) {
	known := new(v2store.Error)
	if !errors.As(err, &known) {
		known = &v2store.Error{Code: v2store.RaftInternal, Cause: status.Convert(err).Message()}
		switch {
		case errors.Is(err, rpctypes.ErrGRPCNoLeader):
			known.Code = v2store.LeaderElect
		case refused(err):
			known = &v2store.Error{Code: v2store.Unauthorized, Cause: "Insufficient credentials"}
		case status.Code(err) == codes.PermissionDenied:
			known.Code = v2store.Unauthorized
		}
	}
	w.Header().Set("X-Etcd-Index", strconv.FormatInt(known.Index, 10))
	reply(w, known.Code.Status(), known)
}
