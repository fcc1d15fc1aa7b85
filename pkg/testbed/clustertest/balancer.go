package clustertest

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A Balancer is two HAProxies on a node, under a steady load of requests: one follows a service
// through DNS, and the other through a template. Neither retries a request or checks a server,
// so every request that reaches a stopped instance fails.
type Balancer struct {
	t    testing.TB
	node *Node

	mu       sync.Mutex
	served   map[string]int // by port and server address
	failures []string
}

const (
	dnsFrontend      = "127.0.0.1:8001"
	templateFrontend = "127.0.0.1:8002"

	haproxyStart = `global
  nbthread 1
  maxconn 100
defaults
  mode http
  retries 0
  timeout connect 20s
  timeout client 1m
  timeout server 1m
listen web
  http-response set-header X-Server %si
`
	haproxyByDNS = haproxyStart + `  bind ` + dnsFrontend + `
  server-template web 8 _SERVICE._tcp.service.corebox resolvers corebox init-addr none
resolvers corebox
  nameserver noded 198.19.53.53:53
  accepted_payload_size 8192
  hold valid 1s
  hold obsolete 1s
`
	haproxyByTemplate = haproxyStart + `  bind ` + templateFrontend + `
{{- range service "SERVICE"}}
  server {{.Node}}-{{.Port}} {{.Endpoint}}
{{- end}}
`
)

// StartBalancer returns when both proxies use all the given nodes. The service has to answer
// a GET of path with status 200. The balancer takes over the node's Systemctl.
func StartBalancer(n *Node, service, path string, servers ...*Node) *Balancer {
	b := &Balancer{t: n.c.t, node: n, served: map[string]int{}}
	n.WriteFile("/dns.cfg", strings.ReplaceAll(haproxyByDNS, "SERVICE", service))
	n.WriteFile("/template.cfg", haproxyStart+"  bind "+templateFrontend+"\n")
	b.startProxy("dns.cfg")
	templated := b.startProxy("template.cfg")
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: n.Dial, DisableKeepAlives: true}}
	Eventually(b.t, func() error { // or it would not yet handle the signal
		response, err := client.Get("http://" + templateFrontend)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	n.Systemctl = func(args []string) (string, bool) {
		return "", !slices.Contains(args, "haproxy.service") || templated.Process.Signal(syscall.SIGUSR2) == nil
	}
	n.WriteFile("/etc/corebox/templates.d/haproxy.tmpl", strings.ReplaceAll(haproxyByTemplate, "SERVICE", service))
	n.WriteFile("/etc/corebox/templates.d/haproxy.conf", "DESTINATION=/template.cfg\nRELOAD=haproxy.service\n")

	stop := make(chan struct{})
	var clients sync.WaitGroup
	for _, frontend := range []string{dnsFrontend, templateFrontend} {
		clients.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); ; {
				select {
				case <-stop:
					return
				case <-tick:
					b.request(client, frontend, path)
				}
			}
		})
	}
	b.t.Cleanup(func() {
		close(stop)
		clients.Wait()
	})
	b.AwaitServers(servers...)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = nil // from before the proxies had servers
	return b
}

func (b *Balancer) startProxy(config string) *exec.Cmd {
	log, err := os.Create(b.node.Root.Path(config + ".log"))
	require.NoError(b.t, err)
	cmd := b.node.Command("/usr/sbin/haproxy", "-W", "-db", "-f", config)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr.Setpgid = true
	require.NoError(b.t, b.node.Start(cmd))
	require.NoError(b.t, log.Close())
	b.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the master and its workers
		_ = cmd.Wait()                                      // it reports the signal
		if b.t.Failed() {
			b.t.Logf("HAProxy with %s:\n%s", config, b.node.Log(config))
		}
	})
	return cmd
}

func (b *Balancer) request(client *http.Client, frontend, path string) {
	response, err := client.Get("http://" + frontend + path)
	if err == nil {
		_, err = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close() // it was read to its end
	}
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: status %d", frontend, response.StatusCode)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.failures = append(b.failures, time.Now().Format(time.TimeOnly+".000 ")+err.Error())
		return
	}
	b.served[frontend+" "+response.Header.Get("X-Server")]++
}

// AwaitServers waits until each of the nodes has served another request through each proxy.
func (b *Balancer) AwaitServers(servers ...*Node) {
	b.t.Helper()
	b.mu.Lock()
	before := maps.Clone(b.served)
	b.mu.Unlock()
	Eventually(b.t, func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, server := range servers {
			for _, frontend := range []string{dnsFrontend, templateFrontend} {
				if key := frontend + " " + server.Address.String(); b.served[key] == before[key] {
					return fmt.Errorf("%s gets no request through %s; served: %v", server.Name, frontend, b.served)
				}
			}
		}
		return nil
	})
}

// NoneFailed fails the test if a request has failed since the last call.
func (b *Balancer) NoneFailed(during string) {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	total := 0
	for _, count := range b.served {
		total += count
	}
	b.t.Logf("%s: %d requests failed; %d served so far", during, len(b.failures), total)
	if len(b.failures) > 0 {
		b.t.Errorf("%d requests failed during %s: %q", len(b.failures), during, b.failures[:min(len(b.failures), 10)])
	}
	b.failures = nil
}
