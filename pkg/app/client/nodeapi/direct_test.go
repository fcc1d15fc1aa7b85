package nodeapi

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An echo responds with its status, and with the body of the request.
type echo int

func (e echo) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.WriteHeader(int(e))
	_, err := io.Copy(w, r.Body)
	return w.Result(), err
}

func TestAReplicaAsksANodeForItsPlan(t *testing.T) {
	ask := func(status echo, body string) Response[project.Problem] {
		direct := Direct(func(registry.Node) http.RoundTripper { return status })
		nodes := []registry.Node{{Name: "n1", Address: netip.MustParseAddr("127.0.0.1")}}
		return Foresee(t.Context(), direct, "shop", nodes, map[string][]byte{"n1": []byte(body)})[0]
	}
	const db = `{"service": "db"}` + "\n"
	require.Equal(t, Response[project.Problem]{Node: "n1", Values: []project.Problem{{Service: "db"}, {Service: "db"}}}, ask(http.StatusOK, db+db))
	require.EqualError(t, ask(http.StatusOK, db+`{"error": "boxd is down"}`).Err, "boxd is down")
	require.Error(t, ask(http.StatusOK, db+`{"serv`).Err, "a plan that is cut short may lack a refusal")
	require.ErrorIs(t, ask(http.StatusNotFound, "").Err, errors.ErrUnsupported)
	require.ErrorContains(t, ask(http.StatusForbidden, db).Err, "403")
}
