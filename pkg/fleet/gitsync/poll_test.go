//go:build !client

package gitsync

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

func TestTheNextPollObeysRetryAfter(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for _, every := range []time.Duration{time.Minute, 2 * time.Hour} {
		l := newLeader(Replica{Head: remote.Repository.Head})
		l.settings = gitsource.Settings{URL: server.URL + "/fleet", CA: string(ca), Interval: every}
		start := time.Now()
		finish, err := l.poll(start).Run(t.Context(), nil)
		require.NoError(t, err)
		finish()
		require.Contains(t, l.polled.failure, "status 429")
		require.GreaterOrEqual(t, l.nextPoll.Sub(start), max(every, time.Hour))
	}
}
