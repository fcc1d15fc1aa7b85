package nodeapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// parse sends a request through a ServeMux, which sets its wildcards.
func parse[Q, R any](route Route[Q, R], request *http.Request) (p Parsed[Q], err error) {
	mux := http.NewServeMux()
	err = errors.New("no route")
	mux.HandleFunc(route.Pattern, func(_ http.ResponseWriter, r *http.Request) {
		p, err = route.Parse(r)
		if err == nil {
			err = p.ReadBody(r.Body)
		}
	})
	mux.ServeHTTP(httptest.NewRecorder(), request)
	return p, err
}

// travels checks what a request looks like on the wire, which other releases read too, and that it arrives whole.
func travels[Q, R any](t *testing.T, route Route[Q, R], q Q, want string) {
	t.Helper()
	r, err := route.encode(q, time.Minute)
	require.NoError(t, err)
	var body bytes.Buffer
	if r.Body != nil {
		r.Body = io.TeeReader(r.Body, &body)
	}
	p, err := parse(route, httptest.NewRequest(r.Method, r.Path, r.Body))
	require.NoError(t, err, want)
	require.Equal(t, q, p.Request)
	require.Equal(t, want, strings.TrimSpace(r.Method+" "+r.Path+" "+body.String()))
}

func TestRequestsKeepTheirFormOnTheWire(t *testing.T) {
	logs := LogQuery{Project: "shop", Services: []string{"db", "web"}, Lines: []int{0, 20000}, Since: time.Unix(1, 5).UTC(), Follow: true}
	travels(t, Logs, logs, "GET /v1/logs?follow=true&lines=0&lines=20000&project=shop&service=db&service=web&since=1970-01-01T00%3A00%3A01.000000005Z")
	travels(t, Logs, LogQuery{Units: []string{"a"}, Container: "b/c"}, "GET /v1/logs?container=b%2Fc&unit=a")
	travels(t, Containers, ContainerQuery{All: true}, "GET /v1/containers?all=true")
	order := RestartOrder{Name: "shop/web", Settle: new(time.Duration(0)), Earlier: []string{"shop/db"}}
	travels(t, RestartName, order, "POST /v1/restart?earlier=shop%2Fdb&name=shop%2Fweb&settle=0s&timeout=1m0s")
	travels(t, Reboot, RebootOrder{}, "POST /v1/reboot?timeout=1m0s")
	travels(t, Reboot, RebootOrder{Force: true}, "POST /v1/reboot?force=true&timeout=1m0s")
	travels(t, PassGate, Payload[Baseline]{Baseline(`{"later":1}`)}, `POST /v1/gate {"later":1}`)
	travels(t, Drift, DriftQuery{[]string{"a", "b"}}, "GET /v1/drift?group=a&group=b&timeout=1m0s")
	travels(t, Logins, LoginQuery{[]string{"k"}}, "GET /v1/logins?revoke=k&timeout=1m0s")
	travels(t, SecretUsers, SecretQuery{"s"}, "GET /v1/secret-users?secret=s&timeout=1m0s")
	travels(t, Losses, Payload[map[string][]byte]{map[string][]byte{"web": nil}}, `POST /v1/losses?timeout=1m0s {"web":null}`)
	travels(t, Preview, GroupWith[[]byte]{"web", []byte("a: b")}, "POST /v1/groups/web/preview?timeout=1m0s a: b")
	travels(t, Vitals, VitalsQuery{"shop", true}, "GET /v1/groups/shop/vitals?timeout=1m0s&usage=true")
	travels(t, DeleteLeftovers, GroupWith[[]string]{"shop", []string{"/a"}}, `POST /v1/groups/shop/delete-leftovers?timeout=1m0s ["/a"]`)
	travels(t, Exec, Service{"shop", "a/b"}, "POST /v1/sessions/shop/a%2Fb/exec")
}

func FuzzParse(f *testing.F) {
	examples := map[string]string{
		"timeout=1s&usage":      "true <nil>",
		"timeout=1s&usage=what": `false invalid usage "what"`,
		"timeout=1s&group=blog": `false unknown parameter "group"`,
		"timeout=2h":            "false the timeout must be above 0",
		"":                      "false the timeout must be above 0",
	}
	for query := range examples {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		request := httptest.NewRequest(http.MethodGet, "/v1/groups/shop/vitals", nil)
		request.URL.RawQuery = query
		p, err := parse(Vitals, request)
		require.Equal(t, []string{"shop"}, p.Groups, "the role goes by the group that the handler gets")
		require.Equal(t, "shop", p.Request.Group)
		require.Contains(t, fmt.Sprint(p.Request.Usage, " ", err), examples[query])
	})
}
