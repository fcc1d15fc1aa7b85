//go:build full

package helper_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// proxiesProject takes the directory of the programs, and the directory of the engine's socket. Without systemd, a restart replaces the socket.
const proxiesProject = `
services:
  nginx:
    image: nginx
    pull_policy: never
    command: nginx -c /nginx.conf
    configs: [nginx.conf]
    ports: ["8001:81", "8002:82"]
  traefik:
    image: nginx
    pull_policy: never
    command: /traefik --entrypoints.web.address=:80 --providers.docker.exposedbydefault=false --providers.docker.endpoint=unix:///host/docker.sock --global.checknewversion=false
    volumes: ["%s/bin/traefik:/traefik:ro", "%s:/host:ro"]
    ports: ["8003:80"]
networks: {default: {name: front, external: true}}
configs:
  nginx.conf:
    content: |
      daemon off; user root; events {}
      http {
        access_log off;
        upstream pooled { server shop:80; keepalive 8; }
        server { listen 81; location / { proxy_pass http://shop:80; } }
        server { listen 82; location / { proxy_pass http://pooled; proxy_http_version 1.1; proxy_set_header Connection ""; } }
      }`

// siteProject takes a name, a version and a health check. Each version has another router and another port for Traefik.
const siteProject = `
services:
  %[1]s:
    image: nginx
    pull_policy: never
    command: [busybox, sh, -c, "busybox sleep 1; exec nginx -c /nginx.conf"]
    configs: [nginx.conf]
    healthcheck: {test: [CMD, busybox, %[3]s], interval: 500ms, retries: 30}
    stop_grace_period: 3s
    deploy: {update_config: {order: start-first}}
    labels:
      traefik.enable: "true"
      traefik.http.routers.%[1]s.rule: Path("/%[1]s") || Path("/%[1]s%[2]d")
      traefik.http.services.%[1]s.loadbalancer.server.port: "90%[2]d"
networks: {default: {name: front, external: true}}
configs:
  nginx.conf:
    content: |
      daemon off; user root; events {}
      http { access_log off; server { listen 80; listen 90%[2]d; return 200 %[1]s-%[2]d; } }`

// A visitor sends one request after another on a connection that it keeps open.
type visitor struct {
	method, url string
	client      *http.Client
	answers     map[string]int
}

// visit returns the body of the response, or else the error.
func (v visitor) visit() string {
	request, _ := http.NewRequest(v.method, v.url, nil) // both are constants
	response, err := v.client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

func TestStartFirstLosesNoRequestBehindNginxOrTraefik(t *testing.T) {
	t.Parallel()
	fetch := exec.Command("../../../scripts/box/peers/proxies")
	fetch.Stderr = t.Output()
	output, err := fetch.Output()
	require.NoError(t, err)
	programs := strings.TrimSpace(string(output))

	const listens = "nc, 127.0.0.1, '80', -e, /bin/busybox, 'true'"
	n := newLab(t, "role=shop").first
	site := func(name string, version int, check string) string {
		return n.deploy(name, fmt.Sprintf(siteProject, name, version, check))
	}
	n.sh("box network create front; tar -C " + programs + " --exclude traefik -c . | box import -c 'STOPSIGNAL QUIT' - nginx")
	n.says(site("shop", 1, listens))
	n.says(n.deploy("edge", fmt.Sprintf(proxiesProject, programs, n.Root.Path("/run"))))

	// No proxy repeats a POST. The last connections in nginx's pool end when the server closes them, and it repeats only a GET then.
	var visitors []visitor
	for port, method := range map[string]string{"8001": "POST", "8002": "GET", "8003": "POST"} {
		for range 3 {
			client := &http.Client{Transport: &http.Transport{DialContext: n.Dial}, Timeout: time.Minute}
			visitors = append(visitors, visitor{method, "http://127.0.0.1:" + port + "/shop", client, map[string]int{}})
		}
	}
	awaitAll := func(want string) {
		clustertest.Eventually(t, func() error {
			for _, v := range visitors {
				if got := v.visit(); got != want {
					return fmt.Errorf("%s answers %q, want %q", v.url, got, want)
				}
			}
			return nil
		})
	}
	awaitAll("shop-1")
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for _, v := range visitors {
		load.Go(func() {
			for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
				v.answers[v.visit()]++
			}
		})
	}

	n.says(site("shop", 2, listens))
	awaitAll("shop-2")
	n.says(site("blog", 1, listens)) // it would get the address that nginx knows
	n.refuses(site("shop", 3, "'false'") + "--timeout 20s")
	n.says(site("shop", 4, listens))
	n.stopEngine()
	n.startEngine()
	n.says(site("shop", 5, listens))
	awaitAll("shop-5")

	stop()
	load.Wait()
	for _, v := range visitors {
		t.Log(v.url, v.answers)
		for answer := range v.answers {
			if !slices.Contains([]string{"shop-1", "shop-2", "shop-4", "shop-5"}, answer) {
				t.Errorf("%s has answered %q", v.url, answer)
			}
		}
	}
}
