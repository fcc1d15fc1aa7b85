package agent

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyTheClockThatMostDisagreeWithIsBlamed(t *testing.T) {
	const off = 10 * time.Minute
	for want, cases := range map[string][][]time.Duration{
		"<nil>":           {nil, {time.Second}, {0, off}, {0, 0, -off, -off}},
		"10 min ahead of": {{off}, {off, off + time.Second}},
		"10 min behind":   {{-off, 0, -off}},
	} {
		for _, offsets := range cases {
			if got := fmt.Sprint(clockProblem(offsets)); !strings.Contains(got, want) {
				t.Errorf("%v: %s, want %s", offsets, got, want)
			}
		}
	}
}

// The other replica has issued its certificate by its own clock, so that is not valid here yet.
func TestOffsetOfAReplicaThatIsAhead(t *testing.T) {
	theirs := time.Now().Add(10 * time.Minute)
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	text, err := ca.IssuePair(pki.Subject{Name: "n2", Role: layout.Replica, Host: "n2", Address: netip.MustParseAddr("10.0.0.2")}, theirs, time.Hour)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair([]byte(text), []byte(text))
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", theirs.UTC().Format(http.TimeFormat))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	defer server.Close()

	access := local.Access{CA: filepath.Join(t.TempDir(), "ca.pem")}
	require.NoError(t, os.WriteFile(access.CA, []byte(pki.Encode(ca.Cert)), 0o600))
	if offset, err := clockOffset(t.Context(), access, server.URL); err != nil || offset.Round(time.Minute) != -10*time.Minute {
		t.Errorf("the offset is %v, %v", offset, err)
	}
	other, err := pki.NewCA(nil)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(access.CA, []byte(pki.Encode(other.Cert)), 0o600))
	if _, err := clockOffset(t.Context(), access, server.URL); err == nil {
		t.Error("the time of another cluster's replica is believed")
	}
}

func TestOnlyAReplicaOfTheClusterTellsTheTime(t *testing.T) {
	own, err := pki.NewCA(nil)
	require.NoError(t, err)
	foreign, err := pki.NewCA(nil)
	require.NoError(t, err)
	access := local.Access{CA: filepath.Join(t.TempDir(), "ca.pem")}
	require.NoError(t, os.WriteFile(access.CA, []byte(pki.Encode(own.Cert)), 0o600))
	subject := pki.Subject{Name: "n2", Role: layout.Replica, Host: "n2", Address: netip.MustParseAddr("10.0.0.2")}
	later := time.Now().Add(24 * time.Hour)

	text, err := own.IssuePair(subject, later, time.Hour)
	require.NoError(t, err)
	require.NoError(t, verifyAtAnyTime(access, pki.Certificates(text)))

	text, err = foreign.IssuePair(subject, later, time.Hour)
	require.NoError(t, err)
	require.Error(t, verifyAtAnyTime(access, pki.Certificates(text)))

	for _, subject.Role = range []layout.Role{layout.Node, layout.Operator, layout.Application} {
		text, err = own.IssuePair(subject, later, time.Hour)
		require.NoError(t, err)
		require.ErrorContains(t, verifyAtAnyTime(access, pki.Certificates(text)), "is not a replica")
	}
}
