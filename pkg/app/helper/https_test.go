//go:build full

package helper_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// An internet is a host beside the cluster. It is the operator's workstation, the clients, the DNS server and the CA.
type internet struct {
	*node
	proxies []*node
	roots   *x509.CertPool
	pebble  *exec.Cmd
	clock   func() time.Time // of the clients, if it is not the real clock
}

func newInternet(t *testing.T, proxies int) *internet {
	l := newLab(t, "https=yes")
	w := &internet{proxies: []*node{l.first}, roots: x509.NewCertPool()}
	for range proxies - 1 {
		w.proxies = append(w.proxies, l.join("--watcher", "--label", "https=yes"))
	}
	w.node = l.add()
	output, err := exec.Command("sh", "testdata/https-images.sh", string(w.Root), w.Address.String()).CombinedOutput()
	require.NoError(t, err, string(output))
	w.sh("for name in caddy site; do box import $name.tar 127.0.0.1:5000/$name:2; box push 127.0.0.1:5000/$name:2; done")
	l.first.sh("nodectl credentials alice; nodectl credentials ci --group blog")
	w.Env = append(w.Env, "NODECTL_CREDENTIALS="+l.first.Root.Path("/alice"))
	w.serveDNS()
	w.startCA()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(w.Run("appctl", "logs", "-p", "corebox-https", "--tail", "40"))
		}
	})
	w.says("appctl https --selector https=yes --image 127.0.0.1:5000/caddy:2 --acme-ca acme.crt --acme-server https://" + w.Address.String() + ":14000/dir")
	return w
}

// serveDNS leads every challenge to the last proxy, so the others get their certificates only with its help.
func (w *internet) serveDNS() {
	server := &dns.Server{Handler: dns.HandlerFunc(func(to dns.ResponseWriter, request *dns.Msg) {
		question, response := request.Question[0], new(dns.Msg).SetReply(request)
		if question.Qtype == dns.TypeA && question.Name != "typo.test." {
			response.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: w.proxies[len(w.proxies)-1].Address.AsSlice()}}
		}
		_ = to.WriteMsg(response) // the client would retry
	})}
	require.NoError(w.t, w.Do(func() (err error) {
		server.PacketConn, err = net.ListenPacket("udp", "127.0.0.1:5353")
		return err
	}))
	go func() { _ = server.ActivateAndServe() }() // it ends with the socket
	w.t.Cleanup(func() { require.NoError(w.t, server.PacketConn.Close()) })
}

func (w *internet) startCA() {
	w.WriteFile("/pebble.json", `{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": "acme.crt", "privateKey": "acme.key",
		"httpPort": 80, "tlsPort": 443, "certificateValidityPeriod": 150}}`)
	w.pebble = w.Command("env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0", "pebble", "-config", "pebble.json", "-dnsserver", "127.0.0.1:5353")
	require.NoError(w.t, w.Start(w.pebble))
	w.t.Cleanup(w.stopCA)
	const fetch = "curl -sf --cacert acme.crt https://127.0.0.1:15000/roots/0"
	w.await("BEGIN", fetch)
	require.True(w.t, w.roots.AppendCertsFromPEM([]byte(w.sh(fetch+"; cat acme.crt"))))
}

func (w *internet) stopCA() {
	_ = w.pebble.Process.Kill() // it may have been stopped before
	_ = w.pebble.Wait()
}

// write returns the command that deploys the project.
func (w *internet) write(name, version, settings string) string {
	w.WriteFile("/"+name+"/compose.yaml", fmt.Sprintf(`
x-corebox: {settle: 0s}
services:
  web: {image: 127.0.0.1:5000/site:2, command: site, environment: {VERSION: %s}, x-corebox: {%s}}`, version, settings))
	return "cd " + name + "; appctl deploy"
}

func (w *internet) browser(proxy *node, reconnects bool) *http.Client {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return w.Dial(ctx, network, proxy.Address.String()+":443")
	}
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: w.roots, Time: w.clock}, DisableKeepAlives: reconnects}}
}

// post sends what neither a client nor the proxy would repeat.
func post(browser *http.Client, host string) (body, serial string, err error) {
	response, err := browser.Post("https://"+host, "text/plain", strings.NewReader("an order"))
	if err != nil {
		return "", "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return string(text), response.TLS.PeerCertificates[0].SerialNumber.String(), err
}

// serves returns the serial numbers of the proxies' certificates.
func (w *internet) serves(host, version string) (serials []string) {
	w.t.Helper()
	for _, proxy := range w.proxies {
		body, serial, err := post(w.browser(proxy, true), host)
		require.NoError(w.t, err)
		require.Equal(w.t, version+" for "+w.Address.String(), body)
		serials = append(serials, serial)
	}
	return serials
}

func (w *internet) awaitSite(host string) {
	w.t.Helper()
	clustertest.Eventually(w.t, func() error {
		_, _, err := post(w.browser(w.proxies[0], true), host)
		return err
	})
}

// underLoad fails if a request for one of the two projects does.
func (w *internet) underLoad(work func()) {
	ctx, stop := context.WithCancel(w.t.Context())
	var senders sync.WaitGroup
	var sent atomic.Int64
	defer senders.Wait()
	defer stop()
	send := func(browser *http.Client, host string) {
		for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
			sent.Add(1)
			if _, _, err := post(browser, host); err != nil {
				w.t.Errorf("%s: %v", host, err)
				return
			}
		}
	}
	for _, proxy := range w.proxies {
		for _, host := range []string{"shop.test", "blog.test"} {
			senders.Go(func() { send(w.browser(proxy, true), host) })
			senders.Go(func() { send(w.browser(proxy, false), host) })
		}
	}
	work()
	w.t.Logf("%d requests", sent.Load())
}

func TestHTTPSOnOneNode(t *testing.T)    { testHTTPS(t, 1) }
func TestHTTPSOnThreeNodes(t *testing.T) { testHTTPS(t, 3) }

func testHTTPS(t *testing.T, proxies int) {
	t.Parallel()
	const shop, blog = `https: "shop.test:8080"`, `https: "blog.test:8080"`
	w := newInternet(t, proxies)
	first := w.proxies[0]
	first.runs("")
	t.Log(w.sh(w.write("shop", "s1", shop)))
	serials := w.serves("shop.test", "s1")
	w.says("curl -si -H 'Host: shop.test' '"+first.Address.String()+"/cart?a=b'", "308", "Location: https://shop.test/cart?a=b")
	w.refuses("curl -sS "+first.Address.String()+":"+first.sh("box port shop-web-1 8080 | cut -d: -f2"), "exit status 7")
	socket, _, err := websocket.Dial(t.Context(), "wss://shop.test/echo", &websocket.DialOptions{HTTPClient: w.browser(first, false)})
	require.NoError(t, err)
	w.says(w.write("blog", "b1", blog), "web: https://blog.test")
	serials = append(serials, w.serves("blog.test", "b1")...)
	w.underLoad(func() {
		w.says(w.write("blog", "b2", blog) + " --credentials " + first.Root.Path("/ci"))
		require.NoError(t, socket.Write(t.Context(), websocket.MessageText, []byte("still here")))
		_, echo, err := socket.Read(t.Context())
		require.NoError(t, err)
		require.Equal(t, "still here", string(echo))
		require.NoError(t, socket.CloseNow())

		w.says("appctl -p shop scale web=2")
		w.says(w.write("shop", "s2", shop))
		w.refuses(w.write("shop", "bad", shop), "this version is broken")
		w.refuses(w.write("blog", "bad", blog), "this version is broken")
		clustertest.Eventually(t, func() error {
			now := append(w.serves("shop.test", "s2"), w.serves("blog.test", "b2")...)
			if slices.ContainsFunc(now, func(serial string) bool { return slices.Contains(serials, serial) }) {
				return errors.New("a certificate has not been renewed")
			}
			return nil
		})
	})
	t.Log(w.sh("appctl -p shop status; appctl ls; appctl https"))
	for _, proxy := range w.proxies { // as 'nodectl install' does
		proxy.WriteFile("/etc/corebox/firewall.conf", "allow cluster\nallow deployed\n")
		proxy.sh("nodectl firewall reload")
	}
	first.await("open=0", "echo open=$(box exec shop-web-1 netstat -tn | grep -c ESTABLISHED)")
	w.serves("shop.test", "s2")
	w.serves("blog.test", "b2")
	if proxies > 1 {
		last := w.proxies[proxies-1]
		last.sh("nft 'add table ip hoster; add chain ip hoster out { type filter hook output priority 0; }; add rule ip hoster out tcp flags == syn tcp dport 32768-65535 drop'")
		w.says("nodectl label n1 looks=again")
		w.await("problem: https://shop.test on "+last.Name+": the proxy cannot connect to the service on n1", "appctl -p shop status")
	}
}

func TestHTTPSWhenThingsGoWrong(t *testing.T) {
	t.Parallel()
	const shop = `https: "shop.test:8080"`
	w := newInternet(t, 1)
	n := w.proxies[0]
	n.sh("box run -d --name mine -p 443:80 127.0.0.1:5000/app:1 httpd -f")
	w.refuses(w.write("shop", "s1", shop), "443/tcp, which the container mine has", "appctl https --node")
	w.refuses("cd shop; appctl deploy --dry-run", "which the container mine has")
	n.runs("mine")
	n.sh("box rm -f mine")
	w.says("mkdir repo; cp -r shop repo; nodectl apply repo; nodectl apply repo --prune")
	w.await("shop: running", "appctl -p shop status")
	const typo = "appctl https --acme-server https://127.0.0.1:1/dir"
	w.refuses(typo, "this can interrupt shop.test", "add --yes")
	w.refuses(typo+" --yes", "cannot register with the ACME server", "has its earlier settings again")

	t.Log("a boot needs no CA, and the proxy needs no noded")
	w.stopCA()
	stopped := time.Now()
	w.clock = func() time.Time { return stopped } // on a slow host the certificate expires meanwhile
	before := w.serves("shop.test", "s1")
	n.StopUnit("noded", syscall.SIGKILL)
	for range 2 { // the second comes after Caddy's cache and its idle connection have run out
		w.serves("shop.test", "s1")
		n.await("open=0", "echo open=$(box exec shop-web-1 netstat -tn | grep -c ESTABLISHED)")
	}
	n.sh("box ps -q | xargs box rm -f; box group compose boot")
	n.StartUnit("noded")
	w.awaitSite("shop.test")
	require.Equal(t, before, w.serves("shop.test", "s1"))

	t.Log("names and certificates")
	w.refuses(w.write("blog", "b1", `https: "typo.test:8080"`), "blog does not work", "add a DNS record that leads to "+n.Address.String())
	w.refuses(w.write("blog", "b1", `https: "SHOP.test.:8080"`)+" --credentials "+n.Root.Path("/ci"), "the name shop.test belongs to shop")
	w.refuses(w.write("blog", "b1", `https: "blog.test:8080", certificate: own`), "nodectl secret set")
	w.says("nodectl secret set own --all --file acme.pem")
	w.refuses("cd blog; appctl deploy", "its certificate is not for blog.test")
	w.says(w.write("blog", "b1", `https: "blog.own.test:8080", certificate: own`) + " -y")
	w.refuses("nodectl secret delete own", "needed by https://blog.own.test")
	w.says("nodectl secret delete own --force")
	w.await("does not have the secret own", "appctl -p blog status")
	w.serves("blog.own.test", "b1")
	w.await("https shop.test: its certificate was not renewed", "nodectl nodes 2>&1")
	w.says("appctl -p blog stop; appctl -p blog status; appctl -p shop rm -y")
	w.await(" 503", "curl -si --cacert acme.crt --resolve blog.own.test:443:"+n.Address.String()+" https://blog.own.test") // Caddy may be reloading
	w.says("appctl -p blog rm -y")
	n.runs("")
}

func TestHTTPSAndDataAfterAFallback(t *testing.T) {
	t.Parallel()
	const shop, order = `https: "shop.test:8080", https-check: /healthz`, "appctl exec -p shop db cat /rows/order"
	released := programsOf(t, fallbackRelease)
	w := newInternet(t, 1)
	deploy := w.write("shop", "s1", shop)
	w.WriteFile("/shop/compose.override.yaml", "services: {db: {image: 127.0.0.1:5000/app:1, command: sleep 9999, volumes: [/rows]}}")
	w.says(deploy + "; appctl exec db sh -c 'echo paid >/rows/order'")
	for i, programs := range []string{released, ""} {
		w.proxies[0].bootInto(programs)
		w.awaitSite("shop.test")
		w.serves("shop.test", fmt.Sprint("s", i+1))
		w.says(w.write("shop", fmt.Sprint("s", i+2), shop))
		w.serves("shop.test", fmt.Sprint("s", i+2))
		w.says(order, "paid")
	}
}

func TestHTTPSAfterARestore(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	w := newInternet(t, 1)
	w.pushPrograms("restic:1", "cp "+v.restic+" bin", "", "/usr/bin/env")
	deploy := w.write("shop", "s1", `https: "shop.test:8080"`)
	w.WriteFile("/shop/compose.override.yaml", `services: {db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: [/rows], x-corebox: {backup: {`+v.settings("db")+`}}}}`)
	w.says(deploy + "; appctl exec db sh -c 'echo paid >/rows/order'; appctl backup; appctl rm -y")
	w.proxies[0].runs("")
	w.says("cd shop; appctl restore --yes", "shop.test has to lead to the ports 80 and 443 of n1")
	w.awaitSite("shop.test")
	require.NotContains(t, w.says("nodectl nodes 2>&1"), "the proxy is stopped")
	w.says("appctl stop -p corebox-https -y; nodectl nodes 2>&1", "group shop: https: the proxy is stopped")
}

func TestHTTPSWithAWrongPort(t *testing.T) {
	t.Parallel()
	const right, wrong, cause = `https: "shop.test:8080"`, `https: "shop.test:80"`, "has not opened its port 80 in time; x-corebox.https has to name"
	w := newInternet(t, 1)
	n := w.proxies[0]
	w.says(w.write("shop", "s1", right) + "; appctl restart")
	first := n.start("shop-web-1")
	w.refuses(w.write("shop", "s1", wrong)+" --timeout 30s", cause)
	require.Equal(t, first, n.start("shop-web-1"))
	w.serves("shop.test", "s1")

	w.WriteFile("/shop/compose.override.yaml", "services: {web: {healthcheck: {test: [CMD, 'true'], interval: 5s}, deploy: {update_config: {order: stop-first}}}}")
	w.refuses(w.write("shop", "s1", wrong)+" --timeout 30s", cause)
	w.WriteFile("/shop/compose.override.yaml", "services: {web: {ports: ['80:8080']}}")
	w.refuses(w.write("shop", "s1", right), "which the proxy for HTTPS has")
}

func TestHTTPSGuardsALiveSite(t *testing.T) {
	t.Parallel()
	const shop = `https: "shop.own.test:8080", certificate: own`
	w := newInternet(t, 1)
	n := w.proxies[0]
	w.says("nodectl secret set own --all --file acme.pem")
	deploy := w.write("shop", "s1", shop+", https-check: off") // on a connection that a check has left open, Caddy would send a GET once more
	w.WriteFile("/shop/compose.override.yaml", "services: {web: {ports: ['80:8080']}}")
	w.refuses(deploy+" --dry-run", "which the proxy for HTTPS needs")
	w.says("rm shop/compose.override.yaml; " + deploy)

	for method, want := range map[string]string{"GET": "2", "POST": "1"} {
		w.says("curl -si --cacert acme.crt --resolve shop.own.test:443:"+n.Address.String()+" https://shop.own.test/die -X "+method, " 502")
		n.await("sent="+want+";", `echo "sent=$(box logs shop-web-1 2>&1 | grep -c 'dropped `+method+`');"`)
	}
	w.refuses("openssl ecparam -name prime256v1 -genkey | cat acme.crt - | nodectl secret set own", "private key does not match")
	for _, verb := range []string{"stop", "rm"} {
		w.refuses("appctl -p corebox-https "+verb, "shop.own.test will no longer be served", "add --yes")
	}
	first := n.start("shop-web-1")
	w.WriteFile("/shop/compose.override.yaml", "services: {web: {command: 'nc -ll -p 6379 -e sh -c \"read line; echo ERROR; sleep 1\"', stop_grace_period: 1s}}")
	w.refuses(w.write("shop", "s1", strings.Replace(shop, "8080", "6379", 1))+" --timeout 1m", "another protocol than HTTP on its port 6379")
	require.Equal(t, first, n.start("shop-web-1"))
	w.serves("shop.own.test", "s1")

	w.says("rm shop/compose.override.yaml")
	typo := w.write("shop", "s1", `https: "typo.test:8080"`)
	w.refuses(typo, "this stops serving shop.own.test", "add --yes")
	w.refuses(typo+" --yes", "'appctl rollback -p shop' brings shop.own.test back")
}

func TestADeploySaysThatItsSiteIsDown(t *testing.T) {
	t.Parallel()
	const cause = "does not accept connections on its port 81 for https://shop.own.test; it listens on 8080"
	w := newInternet(t, 1)
	w.WriteFile("/shop/compose.override.yaml", "services: {web: {volumes: [data:/data]}}\nvolumes: {data: }")
	w.says("nodectl secret set own --all --file acme.pem; " + w.write("shop", "s1", `https: "shop.own.test:8080", certificate: own`))
	w.sh(w.write("shop", "s2", `https: "shop.own.test:81", certificate: own`) + " --timeout 10m >progress 2>&1 &")
	w.await("to give up, press Ctrl-C and run 'appctl rollback -p shop 1'", "cat shop/progress")
	w.says("cat shop/progress", cause)
	w.refuses("appctl status -p shop", "deploying", cause)
	w.says("timeout 60 appctl rollback -p shop 1; appctl status -p shop")
	w.serves("shop.own.test", "s1")
}
