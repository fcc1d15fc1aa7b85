package inspect

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestARequestsEventHasTheNameInTheCertificate(t *testing.T) {
	recorded := make(chan events.Event, 9)
	f := newFixture(t, "", func(s *Server) {
		s.Record = func(e events.Event) { recorded <- e }
		s.Reapply = func(context.Context, string) error { return errors.New("hunter2") }
	})
	post := func(role layout.Role, path string) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, f.url+path, nil)
		require.NoError(t, err)
		response, err := (&http.Transport{TLSClientConfig: f.ClientTLS(f.Issue("dana", "id-of-dana", role))}).RoundTrip(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}
	post(layout.Reader, "/v1/groups/shop/reapply?timeout=5s")
	require.True(t, f.admitted(f.Issue("dana", "id-of-dana", layout.Operator), "/v1/sessions/shop/web/exec"))
	require.Empty(t, recorded, "a refusal, and a service that runs elsewhere")
	post(layout.Operator, "/v1/groups/shop/reapply?timeout=5s")
	require.Len(t, recorded, 1)
	require.Equal(t, events.Event{Author: "dana", Role: events.Operator, Verb: "repair", Target: "group/shop", Result: events.Failed}, <-recorded)
}

func TestOnlyAReplicasControllerIsTheCluster(t *testing.T) {
	recorded := make(chan events.Event, 1)
	f := newFixture(t, "", func(s *Server) {
		s.Record = func(e events.Event) { recorded <- e }
		s.Reapply = func(context.Context, string) error { return nil }
		s.IsReplica = func(node string) bool { return node == "db-1" }
	})
	for _, c := range []struct{ name, header, want string }{
		{"db-1", "cluster", "cluster cluster"}, {"db-1", "", "db-1 operator"}, {"dana", "cluster", "dana operator"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, f.url+"/v1/groups/shop/reapply?timeout=5s", nil)
		require.NoError(t, err)
		request.Header.Set(nodeapi.AuthorHeader, c.header)
		response, err := (&http.Transport{TLSClientConfig: f.ClientTLS(f.Issue(c.name, "id", layout.Operator))}).RoundTrip(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		e := <-recorded
		require.Equal(t, c.want, e.Author+" "+string(e.Role))
	}
}

func TestATransferThatMovesDataHasOneEventForIt(t *testing.T) {
	var sent bytes.Buffer
	for _, verb := range []transfer.Verb{transfer.Probe, transfer.Offer, transfer.Send, transfer.Hold, transfer.Send, transfer.Install} {
		request := `{"Verb":"` + string(verb) + `"}`
		sent.Write(binary.BigEndian.AppendUint32([]byte{1}, uint32(len(request))))
		sent.WriteString(request)
	}
	var recorded []string
	s := Server{Record: func(e events.Event) { recorded = append(recorded, e.Author+" "+e.Verb+" "+e.Target+" "+e.Detail) }}
	_, err := io.ReadAll(s.newDeed("", events.Event{Author: "dana"}, []string{"shop"}).watchTransfer(&sent))
	require.NoError(t, err)
	require.Equal(t, []string{"dana cp group/shop sends its data", "dana cp group/shop stops for a move", "dana cp group/shop takes other data"}, recorded)
}

func TestASessionsEventHasNoArgument(t *testing.T) {
	s := Server{Root: local.Root(t.TempDir())}
	for _, c := range []struct {
		request console.Request
		want    string
	}{
		{console.Request{Command: []string{"/usr/bin/mysql", "-phunter2"}, Env: []string{"A=hunter2"}}, "mysql"},
		{console.Request{Command: []string{"mysql -phunter2"}}, ""},
		{console.Request{Command: []string{"PASSWORD=hunter2", "psql"}}, ""},
		{console.Request{Command: []string{"-phunter2"}}, ""},
		{console.Request{Command: []string{"postgres://me:hunter2@db"}}, ""},
		{console.Request{Entrypoint: []string{"sh"}, Command: []string{"hunter2"}}, "sh"},
		{console.Request{Copy: console.Copy{Path: "/etc/motd"}}, "download /etc/motd"},
		{console.Request{Ports: []uint16{5432}}, "5432"},
	} {
		require.Equal(t, c.want, s.publicDetail(projectdir.Local{Root: string(s.Root), Group: "shop"}, c.request))
	}
}
