package v2api

import (
	"errors"
	"net/http"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// The users of the store are those of etcd's v3 API. Here they come with their password, or
// a certificate, in each request.

// caller returns who asks. Who does not say it is the user guest, if there is one.
func (a *api) caller(r *http.Request) (auth.Caller, error) {
	c, err := a.config.Callers.HTTPCaller(r)
	if view := a.server.Auth().View(); err == nil && c.Name == "" && view.Enabled && view.User(guest) != nil {
		return auth.Caller{Name: guest, Revision: view.Revision}, nil
	}
	return c, err
}

// header returns who asks, for the log: whether he may write is decided there.
func (a *api) header(r *http.Request) (*etcdserverpb.RequestHeader, error) {
	c, err := a.caller(r)
	return &etcdserverpb.RequestHeader{Username: c.Name, AuthRevision: c.Revision}, err
}

// mayRead says whether the caller may read a node and, if it is a directory or may become
// one while he watches, all below.
func (a *api) mayRead(r *http.Request, path string, below bool) error {
	c, err := a.caller(r)
	if err != nil {
		return err
	}
	if path != "" {
		if err := policy.Of(r.Context()).Read([]byte(path), nil); err != nil {
			return err
		}
	}
	view := a.server.Auth().View()
	return v2store.Permit(path, below, func(key, end []byte) error { return view.Read(c, key, end) })
}

// refused says whether err is that the caller may not, or is not who he says.
func refused(err error) bool {
	refusals := []error{
		rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCAuthOldRevision,
		rpctypes.ErrGRPCUserNotFound, auth.ErrNoPassword,
	}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// admin lets only those through that may change the members.
func (a *api) admin(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, err := a.caller(r)
		if err == nil {
			err = errors.Join(policy.Of(r.Context()).Admin(), a.server.Auth().View().Admin(c))
		}
		if err != nil {
			refuse(w, http.StatusUnauthorized, "Insufficient credentials")
			return
		}
		serve(w, r)
	}
}
