package local_test

import (
	"crypto/tls"
	"os"
	"testing"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyAReplicaIsTakenForTheStore(t *testing.T) {
	cluster := callertest.New(t)
	access := local.Access{CA: t.TempDir() + "/ca.pem"}
	if err := os.WriteFile(access.CA, []byte(cluster.Trust.CAs), 0o600); err != nil {
		t.Fatal(err)
	}
	servers := cluster.Callers(layout.Replica)
	delete(servers, "no certificate") // TLS refuses that itself
	delete(servers, "revoked")        // a client has no list of those
	for name, server := range servers {
		err := access.TLS().VerifyConnection(tls.ConnectionState{PeerCertificates: cluster.Chain(server.Certificate)})
		if (err == nil) != server.Allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}
