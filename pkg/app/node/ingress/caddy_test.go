//go:build full

package ingress

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// startCaddy serves the sites of a view without TLS, and returns its address. Each service responds with its name and the
// request's target, and returns the request's headers with the prefix "Got-".
func startCaddy(t *testing.T, v *view) string {
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	require.NoError(t, err)
	toService := func(s site) object {
		backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for name, values := range r.Header {
				w.Header()["Got-"+name] = values
			}
			_, _ = io.WriteString(w, s.Service+" "+r.RequestURI) // the test misses it
		}))
		t.Cleanup(backend.Close)
		return object{"handler": "reverse_proxy", "upstreams": []object{{"dial": backend.Listener.Addr().String()}}}
	}
	sites, _, _ := v.sites("n1")
	for i := range sites {
		sites[i].hash, sites[i].pass = string(hash), "Bearer pass"
	}
	return serveSites(t, sites, toService)
}

// serveSites configures a new Caddy as noded does. COREBOX_TEST_CADDY may name the program of another release.
func serveSites(t *testing.T, sites []site, handler func(site) object) string {
	program := os.Getenv("COREBOX_TEST_CADDY")
	if program == "" {
		prefix, err := exec.Command("sh", "../../../../scripts/e2e/application/testdata/conda.sh", "caddy=2.11.2").Output()
		require.NoError(t, err)
		program = strings.TrimSpace(string(prefix)) + "/bin/caddy"
	}
	c := &caddy{runDir: t.TempDir()}
	admin := object{"listen": "unix/" + c.runDir + "/" + project.ProxySocket}
	encode := func(o object) []byte {
		text, err := json.Marshal(o)
		require.NoError(t, err)
		return text
	}
	process := exec.CommandContext(t.Context(), program, "run", "--config", "-")
	process.Env, process.Stdin, process.Stderr = []string{"HOME=" + t.TempDir()}, bytes.NewReader(encode(object{"admin": admin})), t.Output()
	require.NoError(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() }) // it has been killed
	require.Eventually(t, c.hasRestarted, time.Minute, 20*time.Millisecond)

	var routes []object
	for _, s := range sites {
		routes = append(routes, caddyRoutes(s, handler)...)
	}
	address := freeAddress(t)
	require.NoError(t, c.loadWithLimits(t.Context(), func(limits object) []byte {
		return encode(object{"admin": admin, "apps": object{"http": object{"servers": object{"test": server(address, routes, limits, "h1")}}}})
	}))
	t.Logf("this Caddy lacks the limits for clients that stall: %v", c.isEarly)
	return address
}

func freeAddress(t *testing.T) string {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, free.Close())
	return free.Addr().String()
}

// send returns the body of a response with status 200, and the status of any other. It leaves the target as it is.
func send(t *testing.T, address, url string, headers ...string) (string, http.Header) {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	host, target, _ := strings.Cut(url, "/")
	_, err = fmt.Fprintf(conn, "GET /%s HTTP/1.1\r\n%s\r\n\r\n", target, strings.Join(append(headers, "Host: "+host), "\r\n"))
	require.NoError(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	if response.StatusCode != http.StatusOK {
		return fmt.Sprint(response.StatusCode), response.Header
	}
	return string(body), response.Header
}

func TestCaddyRoutesByPath(t *testing.T) {
	address := startCaddy(t, viewOf([]string{"old"},
		routeTo("web", "shop.test", project.SiteSettings{}),
		routeTo("api", "shop.test", project.SiteSettings{Prefix: "/api"}),
		routeTo("next", "shop.test", project.SiteSettings{Prefix: "/api/v2.0", StripsPrefix: true}),
		routeTo("old", "shop.test", project.SiteSettings{Prefix: "/old"}),
		routeTo("api", "bare.test", project.SiteSettings{Prefix: "/Api"}),
		routeTo("api", "locked.test", project.SiteSettings{Prefix: "/api"}),
		routeTo("admin", "locked.test", project.SiteSettings{Prefix: "/admin", Login: project.SiteLogin{User: "team", ID: "a"}}),
	))
	for url, want := range map[string]string{
		"shop.test/":                       "web /",
		"shop.test/apiary":                 "web /apiary",
		"shop.test/API":                    "web /API",
		"shop.test/?/api":                  "web /?/api",
		"shop.test/a/../b":                 "web /a/../b",
		"SHOP.test/api":                    "api /api",
		"shop.test/api?a=b":                "api /api?a=b",
		"shop.test/api/a%2Fb//c":           "api /api/a%2Fb//c",
		"shop.test//api/x":                 "api //api/x",
		"shop.test/%61pi/x":                "api /%61pi/x",
		"shop.test/api/v2x0":               "api /api/v2x0",
		"shop.test/api/v2.0":               "next /",
		"shop.test/api/v2.0?a={env.HOME}":  "next /?a={env.HOME}",
		"shop.test/api/v2.0/api/v2.0/":     "next /api/v2.0/",
		"shop.test/api//v2%2e0//a%2Fb//c/": "next /a%2Fb//c/",
		"shop.test/api/../admin":           "400",
		"shop.test/api/%2e%2e/admin":       "400",
		"shop.test/api/..%2Fadmin":         "400",
		"shop.test/admin/../api":           "400",
		"shop.test/api%2Fx":                "400",
		"shop.test/old/x":                  "503",
		"bare.test/Api/":                   "api /Api/",
		"bare.test/":                       "404",
		"locked.test/":                     "401",
		"locked.test/api":                  "401",
		"locked.test/admin":                "401",
	} {
		got, _ := send(t, address, url)
		require.Equal(t, want, got, url)
	}
	for url, want := range map[string]string{"locked.test/api": "api /api", "locked.test/": "404"} {
		got, _ := send(t, address, url, "Authorization: Basic dGVhbTpzZWNyZXQ=")
		require.Equal(t, want, got, url)
	}
	_, headers := send(t, address, "shop.test/api/v2.0/x", "X-Forwarded-Prefix: /other")
	require.Equal(t, []string{"/api/v2.0"}, headers.Values("Got-X-Forwarded-Prefix"))
}

func TestCaddyReplacesWhatAVisitorClaims(t *testing.T) {
	trusting := func(prefix string) project.SiteSettings {
		return project.SiteSettings{Trusted: []netip.Prefix{netip.MustParsePrefix(prefix)}}
	}
	address := startCaddy(t, viewOf(nil,
		routeTo("web", "plain.test", project.SiteSettings{}),
		routeTo("web", "bypassed.test", trusting("192.0.2.0/24")),
		routeTo("web", "cdn.test", trusting("127.0.0.0/8")),
		routeTo("api", "cdn.test", project.SiteSettings{Prefix: "/api"}),
	))
	claims := []string{"Connection: X-Real-IP", "X-Forwarded-For: 10.6.6.6, 192.0.2.7", "CF-Connecting-IP: 192.0.2.7", "X-Forwarded-User: 192.0.2.7"}
	for _, name := range strings.Fields("x-real-ip X-Original-URL X_Rewrite_URL X-Scheme Proxy X_Real_IP X_Client-IP CF-Connecting_IP X_Cluster_Client_IP X_Forwarded_For Forwarded True-Client-IP X-Client-IP X-Forwarded-Host X-Forwarded-Proto X-Forwarded-Prefix") {
		claims = append(claims, name+": 10.6.6.6")
	}
	for url, client := range map[string]string{"plain.test/": "127.0.0.1", "bypassed.test/": "127.0.0.1", "cdn.test/": "192.0.2.7", "cdn.test/api": "192.0.2.7"} {
		_, got := send(t, address, url, claims...)
		require.NotContains(t, fmt.Sprint(got), "10.6.6.6", url)
		require.Equal(t, []string{client}, got.Values("Got-X-Real-IP"), url)
		require.Equal(t, []string{client}, got.Values("Got-X-Forwarded-For"), url)
		require.Equal(t, "http", got.Get("Got-X-Forwarded-Proto"), url)
		for _, name := range []string{"Got-CF-Connecting-IP", "Got-X-Forwarded-User"} {
			require.Equal(t, client == "192.0.2.7", got.Get(name) != "", "%s at %s", name, url)
		}
	}
}

func TestCaddyTakesLargeHeaders(t *testing.T) {
	address := startCaddy(t, viewOf(nil, routeTo("web", "shop.test", project.SiteSettings{})))
	got, _ := send(t, address, "shop.test/", "Cookie: a="+strings.Repeat("b", 100<<10))
	require.Equal(t, "web /", got)
}

func TestCaddyHoldsARequestAndThenAsksToRetry(t *testing.T) {
	upstream := freeAddress(t)
	sites, _, _ := viewOf(nil, routeTo("web", "shop.test", project.SiteSettings{})).sites("n1")
	address := serveSites(t, sites, func(s site) object {
		proxy := forward(s)
		delete(proxy, "dynamic_upstreams")
		proxy["upstreams"] = []object{{"dial": upstream}}
		proxy["load_balancing"].(object)["try_duration"] = "3s"
		return proxy
	})
	ask := func(method, path string) string {
		request, err := http.NewRequest(method, "http://"+address+path, strings.NewReader("order"))
		require.NoError(t, err)
		request.Host = "shop.test"
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, errors.Join(err, response.Body.Close()))
		return fmt.Sprintf("%d, retry after %q, %q", response.StatusCode, response.Header.Get("Retry-After"), body)
	}
	const unavailable = `503, retry after "10", ""`
	require.Equal(t, unavailable, ask(http.MethodPost, "/"))

	backend := &http.Server{Addr: upstream}
	backend.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/crash":
			panic(http.ErrAbortHandler)
		case "/close":
			_ = backend.Close() // the next response shows it
		default:
			_, _ = io.Copy(w, r.Body) // likewise
		}
	})
	time.AfterFunc(500*time.Millisecond, func() { _ = backend.ListenAndServe() }) // likewise
	require.Equal(t, `200, retry after "", "order"`, ask(http.MethodPost, "/"))
	require.Equal(t, `502, retry after "", ""`, ask(http.MethodPost, "/crash"), "the service may have acted on it")
	require.Equal(t, unavailable, ask(http.MethodGet, "/close"), "it is held when it is repeated")
}
