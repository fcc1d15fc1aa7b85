package nodeapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func FuzzReadValues(f *testing.F) {
	examples := map[string]string{
		"":                                   "[] <nil>",
		"{\"N\":1}\n{\"N\":2}\n":             `[{"N":1} {"N":2}] <nil>`,
		"{\"N\":1}\n{\"error\":\"why\"}\n{}": `[{"N":1}] why`,
		"{\"N\":1}\n{\"N\"":                  `[{"N":1}] cannot read the response`,
		"{}\n{}\n{}\n":                       "[{} {}] the response has more than 2 lines",
		strings.Repeat(" ", maxValue) + "{}": "[] cannot read the response",
	}
	for body := range examples {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		var values []string
		err := readValues(strings.NewReader(body), 2, func(value json.RawMessage) error {
			values = append(values, string(value))
			return nil
		})
		if got := fmt.Sprint(values, " ", err); len(values) > 2 || !strings.HasPrefix(got, examples[body]) {
			t.Errorf("%.50q: %s", body, got)
		}
	})
}

func TestANodesErrorIsToldFromABrokenConnection(t *testing.T) {
	err := readValues(strings.NewReader(`{"error": "no", "code": "revoked"}`), 1, nil)
	require.EqualError(t, err, "no")
	require.ErrorIs(t, err, errcode.Revoked)
	require.True(t, HasResponded(err))

	err = readValues(iotest.ErrReader(io.ErrUnexpectedEOF), 1, nil)
	require.Error(t, err)
	require.False(t, HasResponded(err))
}

// A refusal responds to every request with itself.
type refusal struct {
	status int
	code   errcode.Code
	text   string
}

func (r refusal) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set(errcode.Header, string(r.code))
	http.Error(w, r.text, r.status)
	return w.Result(), nil
}

func TestARefusalHasACodeEvenIfTheNodeSendsNone(t *testing.T) {
	for r, want := range map[refusal]errcode.Code{
		{http.StatusForbidden, errcode.Revoked, "no"}:                 errcode.Revoked,
		{http.StatusBadGateway, errcode.Other, "a lease was revoked"}: errcode.Other,
		{http.StatusNotFound, "", "404 page not found"}:               errcode.NotFound,
		{http.StatusMisdirectedRequest, "", "not here"}:               errcode.Elsewhere,
		{http.StatusBadGateway, "", "boxd is down"}:                   errcode.Other,
		{http.StatusBadGateway, "", ""}:                               errcode.Other,
	} {
		_, err := open(t.Context(), r, registry.Node{Address: netip.MustParseAddr("127.0.0.1")}, Request{})
		require.EqualError(t, err, cmp.Or(r.text, "502 Bad Gateway"))
		require.Equal(t, want, errcode.Of(err), r)
		require.True(t, HasResponded(err))
	}
}
