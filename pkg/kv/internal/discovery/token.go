package discovery

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// registryPath is where etcd looks for lists, with v2 and with v3.
const registryPath = "/_etcd/registry/"

// keep is how long a list stays. A cluster needs it only while it begins.
const keep = 7 * 24 * time.Hour

// NewToken begins a list for a cluster of size members and returns its token. Members find
// it at /v2/keys/_etcd/registry/TOKEN, or with the token and the endpoints of the store.
func NewToken(ctx context.Context, s *server.Server, size int) (string, error) {
	token := rand.Text()
	for _, r := range []*v2store.Request{
		{Op: v2store.OpCreate, Path: registryPath + token, Dir: true, Deadline: time.Now().Add(keep).UnixNano()},
		{Op: v2store.OpCreate, Path: registryPath + token + "/_config/size", Value: strconv.Itoa(size)},
	} {
		answer, err := s.Do(ctx, v2store.Wrap(r))
		if err == nil {
			err = answer.(*v2store.Answer).Err
		}
		if err != nil {
			return "", fmt.Errorf("cannot create a discovery token: %w", err)
		}
	}
	return token, nil
}

// New answers GET /new?size=3 with the discovery URL of a new list, as the public service
// of etcd did.
func New(s *server.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := 3
		if text := r.FormValue("size"); text != "" {
			var err error
			if size, err = strconv.Atoi(text); err != nil || size < 1 {
				http.Error(w, fmt.Sprintf("invalid cluster size %q", text), http.StatusBadRequest)
				return
			}
		}
		if err := v2store.Permit(strings.TrimSuffix(registryPath, "/"), true, policy.Of(r.Context()).Write); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		token, err := NewToken(r.Context(), s, size)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		scheme := "http"
		if r.TLS != nil {
			scheme = "https"
		}
		io.WriteString(w, scheme+"://"+r.Host+"/v2/keys"+registryPath+token)
	})
}
