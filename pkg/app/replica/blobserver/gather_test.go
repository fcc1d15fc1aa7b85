package blobserver

import (
	"crypto/x509"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestWhoMayHaveAReplicaGatherBlobs(t *testing.T) {
	f := newServerFleet(t)
	digest := rollout.Digest([]byte("of another group"))
	require.NoError(t, blobstore.Write(f.server.blobs().File("blog", digest), digest, strings.NewReader("of another group")))
	wanted := `{"digests":["` + digest + `"]}`
	check := func(chain []*x509.Certificate, group, body string, status int, want string) {
		t.Helper()
		response := f.ask(chain, http.MethodPost, group+"/"+blobstore.Blobs, body)
		require.Equal(t, status, response.Code, response.Body)
		require.Contains(t, response.Body.String(), want)
		require.Equal(t, status == http.StatusOK, response.Flushed, "the header comes before the work")
	}
	for _, c := range f.callers.Callers(layout.Operator) {
		if chain := f.callers.Chain(c.Certificate); chain != nil && !c.Allowed {
			check(chain, "shop", wanted, http.StatusForbidden, "")
		}
	}
	deployer, operator := f.deployer("ci", true), f.as(layout.Operator)
	check(deployer, "blog", wanted, http.StatusForbidden, "")
	check(deployer, "shop", `{"builder":"n1"}`, http.StatusForbidden, "only an operator")
	check(deployer, "shop", wanted, http.StatusOK, `{"missing":["`+digest)
	require.NoFileExists(t, f.server.blobs().File("shop", digest))

	for _, body := range []string{"", `{"digests":["../blog/` + digest[8:] + `"]}`, strings.Repeat(" ", blobstore.MaxWanted) + wanted} {
		check(operator, "shop", body, http.StatusBadRequest, "expected SHA-256 digests")
	}
	check(operator, "shop", `{"builder":"absent"}`, http.StatusOK, "absent")
	check(operator, "shop", wanted, http.StatusOK, "{}")
	require.FileExists(t, f.server.blobs().File("shop", digest))
}
