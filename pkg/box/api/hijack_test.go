package api

import (
	"bufio"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
)

// An abandonedWriter's client has closed the connection.
type abandonedWriter struct{ *httptest.ResponseRecorder }

func (abandonedWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	ours, theirs := net.Pipe()
	return ours, nil, theirs.Close()
}

func TestAClientThatLeavesBeforeItsStreamGetsNoResponse(t *testing.T) {
	log, entries := test.NewNullLogger()
	w := abandonedWriter{httptest.NewRecorder()}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/exec/1/start", http.NoBody)
	_, err := hijack(w, r, false)
	require.Error(t, err)
	(&API{Log: log.WithContext(t.Context())}).fail(w, r, err)
	require.Empty(t, w.Body.String())
	require.Empty(t, entries.AllEntries())
}
