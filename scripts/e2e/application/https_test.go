//go:build full

package application

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// startPebble runs an ACME server, and returns the root of the certificates that it issues.
func (s *site) startPebble() (root string) {
	s.Write(s.Dir+"/pebble.json", fmt.Sprintf(`{"pebble": {"listenAddress": "%s:14000", "managementListenAddress": "%[1]s:15000",
		"certificate": %q, "privateKey": %q, "httpPort": 80, "tlsPort": 443}}`, lab.Gateway, s.cert, s.key))
	pebble := exec.CommandContext(s.T.Context(), "pebble", "-config", s.Dir+"/pebble.json", "-dnsserver", lab.Gateway+":53")
	pebble.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0")
	s.StartServer(pebble)
	s.T.Cleanup(func() { _ = pebble.Wait() }) // the end of the test kills it
	s.Await("Pebble runs", func() (err error) {
		root, err = get(s.client, "https://acme.test:15000/roots/0")
		return err
	})
	return root
}

// startHTTPS has the first node serve x-corebox.https with certificates from Pebble. It returns a
// visitor's client, which trusts no other CA and connects for each request.
func (o *operator) startHTTPS() *http.Client {
	transport := trusting(o.startPebble())
	transport.DisableKeepAlives = true
	o.pushCaddy()
	o.setUpProxy()
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

func (s *site) pushCaddy() {
	caddy := s.layer(map[string]string{"caddy": s.conda("caddy=2.11.2") + "/bin/caddy"}, "/usr/bin/env") // which brings the dynamic loader
	s.push("caddy:2.11", caddy, v1.Config{Env: []string{"XDG_CONFIG_HOME=/config", "XDG_DATA_HOME=/data"}})
}

// setUpProxy is the part of startHTTPS that each new cluster needs.
func (o *operator) setUpProxy() {
	const directory = "https://acme.test:14000/dir"
	settings := o.appctl(o.Dir, "https", "--node", o.Nodes[0].Name, "--acme-server", directory, "--acme-ca", o.cert)
	require.Contains(o.T, settings, "ACME server: "+directory)
}
