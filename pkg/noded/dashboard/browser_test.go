package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

// fakeApplications responds with the JSON that a test has last stored.
type fakeApplications struct{ status, logs atomic.Pointer[string] }

func (a *fakeApplications) Status(context.Context) ([]byte, error) {
	if status := a.status.Load(); status != nil {
		return []byte(*status), nil
	}
	return nil, errors.New("no replica responds")
}

func (a *fakeApplications) Logs(_ context.Context, _, service string) ([]byte, error) {
	return []byte(strings.ReplaceAll(*a.logs.Load(), "SERVICE", service)), nil
}

// show takes the JSON of each application.
func (a *fakeApplications) show(applications ...string) {
	a.status.Store(new(`{"mayReadLogs": true, "applications": [` + strings.Join(applications, ",") + `]}`))
}

func running(name string) string {
	return `{"name": "` + name + `", "state": "running", "nodes": ["n1"], "problems": [], "notes": [], "findings": [],
		"services": [{"name": "db", "instances": []}, {"name": "web", "instances": []}],
		"tables": [[["SERVICE", "NODE", "STATE", "RUNNING"], ["web", "n1", "running", "1/1"]]]}`
}

func putJSON[T any](f *fixture, key string, value T) {
	text, err := json.Marshal(value)
	f.must(err)
	f.put(key, string(text))
}

func (f *fixture) addLiveNode(name string) {
	putJSON(f, layout.Nodes+name, registry.Node{Name: name})
	putJSON(f, layout.Live+name, registry.Status{Compose: project.OwnAbility})
}

func (f *fixture) delete(key string) {
	_, err := f.store.Delete(f.Context(), key)
	f.must(err)
}

// intercept gives a server a client of its own, whose requests pass an interceptor.
func intercept(t *testing.T, s *Server, interceptor grpc.UnaryClientInterceptor) {
	store, err := local.Access{Endpoints: s.store.Endpoints(), Interceptor: interceptor}.Dial()
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() }) // it reports its own cancellation
	s.store = store
}

func evaluate[T any](f *fixture, b *webdriver.Browser, script string) (result T) {
	f.Helper()
	f.must(b.Send("POST", "/execute/sync", webdriver.Object{"script": script, "args": []string{}}, &result))
	return result
}

// The server's requests fail at once, so this waits for no timeout. TestPage stops the store for real.
func TestHealthThatCannotBeReadIsUnknown(t *testing.T) {
	need.Long(t)
	need.Programs(t, "chromedriver")
	var isCutOff atomic.Bool
	cut := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if isCutOff.Load() {
			return errors.New("the voter is off")
		}
		return invoke(ctx, method, request, reply, conn, options...)
	}
	var applications fakeApplications
	applications.show(running("shop"))
	f := newFixture(t, func(s *Server) {
		intercept(t, s, cut)
		s.ShowApplications(&applications)
	})
	f.addLiveNode("n1")
	f.addLiveNode("n2")
	b := webdriver.New(t, 1280, 600)
	b.Open(f.server.URL())
	b.Sees("#figure-nodes", "2 of 2 healthy")
	b.Sees("#nodes [data-heading='Last seen']", "now")
	b.Sees("#application-shop .row .good", "running")

	applications.status.Store(nil)
	isCutOff.Store(true)
	f.delete(layout.Live + "n2") // which wakes the server
	b.Sees("#problem", "Health is unknown. Last reading: ")
	b.Sees("#figure-nodes", "Unknown")
	b.Sees("#figure-store", "Unknown")
	b.Sees("#nodes:not(:has(.good)) [data-heading='Last seen']", ":") // a time
	b.Sees("#application-shop:not(:has(.good))", "Its state is unknown. Last reading: ")
	const scrollToEnd = `scrollTo(0, document.body.scrollHeight);
		return scrollY > 100 && document.querySelector("#problem").getBoundingClientRect().top >= 0`
	require.True(t, evaluate[bool](f, b, scrollToEnd), "the notice stays in view")

	isCutOff.Store(false)
	b.Sees("body:has(#problem:empty) #figure-nodes", "1 of 2 healthy")
	b.Sees("#nodes tbody tr:last-child .bad", "down")

	applications.show(running("shop"))
	checkAgeLimits(f, b)
}

// stoppedClock gives a page a clock that only the test advances. Only the first request for the applications gets a response.
const stoppedClock = `{
	let now = Date.now(), polls = 0, isSilent = false;
	const real = fetch;
	Date.now = () => now;
	fetch = (url, options) => (isSilent || (url === "api/applications" && polls++ > 0) ? new Promise(() => {}) : real(url, options));
	window.advance = (seconds) => (now += 1000 * seconds);
	window.reconnect = (options) => { isSilent = options.isSilent; dispatchEvent(new Event("hashchange")); };
}`

// checkAgeLimits shares the browser of another test, because Chromium is slow to start.
func checkAgeLimits(f *fixture, b *webdriver.Browser) {
	script := webdriver.Object{"cmd": "Page.addScriptToEvaluateOnNewDocument", "params": webdriver.Object{"source": stoppedClock}}
	f.must(b.Send("POST", "/goog/cdp/execute", script, nil))
	f.must(b.Send("POST", "/refresh", webdriver.Object{}, nil))
	b.Sees("#application-shop .row .good", "running")

	evaluate[int64](f, b, "reconnect({ isSilent: true }); return advance(20)")
	b.Sees("#connection", "Disconnected")
	b.Sees("#figure-nodes", "Unknown")

	evaluate[bool](f, b, "reconnect({ isSilent: false }); return true")
	b.Sees("body:has(#problem:empty) #application-shop .row .good", "running")
	evaluate[int64](f, b, "return advance(10)")
	b.Sees("body:has(#problem:empty) #application-shop:not(:has(.good))", "Its state is unknown")
}
