//go:build full

package helper_test

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

// dashboard returns the URL of `nodectl dashboard` on a node, as a browser on this host reaches it.
func (n *node) dashboard(options ...string) string {
	cmd := n.Command(append([]string{"nodectl", "dashboard", "--listen", "127.0.0.1:0"}, options...)...)
	output, err := cmd.StdoutPipe()
	require.NoError(n.t, err)
	require.NoError(n.t, n.Start(cmd))
	line, err := bufio.NewReader(output).ReadString('\n')
	require.NoError(n.t, err)
	inside, err := url.Parse(strings.TrimSpace(line))
	require.NoError(n.t, err)
	tunnel := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(inside) }, Transport: &http.Transport{DialContext: n.Dial}})
	n.t.Cleanup(func() {
		require.NoError(n.t, cmd.Process.Signal(syscall.SIGTERM))
		require.NoError(n.t, cmd.Wait())
		tunnel.Close()
	})
	return tunnel.URL + "/#" + inside.Fragment
}

// TestDashboardShowsApplications takes docs/dashboard.png, which `go test -artifacts` keeps.
func TestDashboardShowsApplications(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=web").first
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db: {image: 127.0.0.1:5000/app:1, command: sleep 9999, volumes: ["orders:/orders"]}
  web: {image: 127.0.0.1:5000/app:1, command: [sh, -c, "echo '<img src=x>'; httpd -f"], ports: ["8080:80"]}
volumes: {orders: {}}`)
	n.WriteFile("/blog/compose.yaml", "x-corebox: {settle: 0s}\nservices: {web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}}")
	n.sh("appctl -f shop/compose.yaml deploy; appctl -f blog/compose.yaml deploy; nodectl credentials viewer --role reader")
	n.await(`"history":[`, "sleep 5; appctl -p shop status -o json")
	b := webdriver.New(t, 1280, 1270)
	b.Open(n.dashboard())
	b.Sees("#application-blog .row .good", "running")
	b.Sees("#connection", "Live")
	b.Sees("#application-shop", "the volume shop_orders")
	b.Sees("#application-shop a", ":8080")
	b.Sees(`#application-shop figure:last-child:has(path[d*="L"])`, "Memory")
	b.Sees(`#application-shop figure:last-child:not(:has(svg[viewBox="0 0 3600 100"]))`, "Memory") // a short history fills its plot
	b.Sees("#figure-backup", "The store's backup")
	n.sh("box kill blog-web-1")
	b.Sees("#application-blog:not(:has(.good))", "has exited with code 137")
	b.Sees("body:not(:has(#group-blog)) #problems", "workload blog-web-1")
	b.Screenshot("dashboard")
	b.Click("#logs-shop summary")
	b.Sees("body:not(:has(img)) #logs-shop pre", "web-1: <img src=x>")
	b.Click("#logs-shop option[value=db]")
	b.Sees("#logs-shop pre", "No container has printed anything.")

	phone := webdriver.Object{"width": 375, "height": 1800, "deviceScaleFactor": 1, "mobile": true}
	require.NoError(t, b.Send("POST", "/goog/cdp/execute", webdriver.Object{"cmd": "Emulation.setDeviceMetricsOverride", "params": phone}, nil))
	var width int
	require.NoError(t, b.Send("POST", "/execute/sync", webdriver.Object{"script": "return document.documentElement.scrollWidth", "args": []string{}}, &width))
	b.Screenshot("phone")
	require.Equal(t, 375, width)

	t.Log("while the status is on its way, and if it fails, no application is done")
	const delay = `{ const real = fetch; fetch = (url, options) => url === "api/applications" ? new Promise((_, reject) => { window.fail = reject }) : real(url, options) }`
	slow := webdriver.New(t, 1280, 800)
	require.NoError(t, slow.Send("POST", "/goog/cdp/execute", webdriver.Object{"cmd": "Page.addScriptToEvaluateOnNewDocument", "params": webdriver.Object{"source": delay}}, nil))
	slow.Open(n.dashboard())
	slow.Sees("body:has(#figure-nodes):not(:has(#group-blog)) #connection", "Loading")
	require.NoError(t, slow.Send("POST", "/execute/sync", webdriver.Object{"script": `setInterval(() => window.fail?.(new Error("lost")), 100)`, "args": []string{}}, nil))
	slow.Sees("body:not(:has(#group-blog)) #applications", "Cannot read the applications: lost")

	asReader := n.dashboard("--credentials", "viewer")
	b.Open(asReader)
	b.Sees("#applications:not(:has(details)) #application-blog:not(:has(.good))", "failing")
	address, token, _ := strings.Cut(asReader, "#token=")
	for given, want := range map[string]string{token: "permission denied", "guess": "cannot authenticate"} {
		output, err := exec.Command("curl", "-s", "--noproxy", "*", "-H", "Authorization: Bearer "+given, address+"api/logs/shop").Output()
		require.NoError(t, err)
		require.Contains(t, string(output), want)
	}
}
