package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A fixture is a real store with the replicas a and b, and a receiver.
type fixture struct {
	t        *testing.T
	store    *clientv3.Client
	url      string
	status   atomic.Int32
	bodies   chan string
	beats    atomic.Int32
	warnings sync.Map
	now      time.Time
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, store: storetest.Start(t).Client(), bodies: make(chan string, 100), now: time.Now()}
	f.status.Store(http.StatusOK)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the tests compare it
		if r.Method == http.MethodGet {
			f.beats.Add(1)
		} else if f.status.Load() == http.StatusOK {
			f.bodies <- string(body)
		}
		w.Header().Set("Location", "/hunter2")
		http.Error(w, "hunter2", int(f.status.Load()))
	}))
	t.Cleanup(receiver.Close)
	f.url = receiver.URL + "/hunter2"
	f.put(layout.FormatKey, layout.Format)
	for _, name := range []string{"a", "b"} {
		f.put(layout.Nodes+name, `{"replica": true, "name": "`+name+`"}`)
		f.put(layout.Live+name, `{"compose": 9}`)
	}
	return f
}

func (f *fixture) put(key, value string) {
	_, err := f.store.Put(f.t.Context(), key, value)
	require.NoError(f.t, err)
}

func (f *fixture) delete(key string) {
	_, err := f.store.Delete(f.t.Context(), key)
	require.NoError(f.t, err)
}

func (f *fixture) replica(name string) *notifier {
	return &notifier{store: f.store, node: name, tracker: tracker{}, warn: func(topic string, err error) { f.warnings.Store(name+" "+topic, err) }}
}

// pass returns the messages of five minutes.
func (f *fixture) pass(replicas ...*notifier) (messages []string) {
	for range 5 * time.Minute / maxInterval {
		f.now = f.now.Add(maxInterval)
		for _, n := range replicas {
			s, err := load(f.t.Context(), f.store)
			require.NoError(f.t, err)
			n.round(f.t.Context(), s, f.now)
			n.beats.Wait()
		}
	}
	for len(f.bodies) > 0 {
		messages = append(messages, <-f.bodies)
	}
	return messages
}

// fullStore refuses the record.
type fullStore struct{ clientv3.KV }

type refusingTxn struct{ clientv3.Txn }

func (s fullStore) Txn(ctx context.Context) clientv3.Txn { return refusingTxn{s.KV.Txn(ctx)} }

func (t refusingTxn) If(...clientv3.Cmp) clientv3.Txn { return t.Txn.If(sentKey.Unchanged(-1)) }

func TestEachProblemArrivesOnce(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Heartbeat: f.url, Template: notifyconf.Placeholder, Delay: notifyconf.DefaultDelay}))
	a, b := f.replica("a"), f.replica("b")
	require.Empty(t, f.pass(a, b))
	require.EqualValues(t, 5, f.beats.Load())

	t.Log("the receiver is down")
	f.status.Store(http.StatusBadGateway)
	f.put(layout.Live+"b", `{"compose": 9, "findings": [{"kind": "disk", "name": "/var", "severity": "warning", "cause": "full"}]}`)
	f.pass(a, b)
	warning, _ := f.warnings.Load("a webhook")
	require.Contains(t, fmt.Sprint(warning), "502")
	f.status.Store(http.StatusOK)
	require.Equal(t, []string{"PROBLEM b: warning: disk /var: full\nNext, on b: sudo df -h"}, f.pass(a, b))
	warning, _ = f.warnings.Load("a webhook")
	require.Nil(t, warning)

	t.Log("the sender reboots, and then dies")
	f.put(layout.Reboots+"a", "the old boot")
	f.delete(layout.Live + "a")
	require.Empty(t, f.pass(b))
	f.put(layout.Live+"a", `{"compose": 9}`)
	require.Empty(t, f.pass(f.replica("a"), b))
	f.delete(layout.Live + "a")
	require.Equal(t, []string{"PROBLEM a: down: it is off, or cut off from the store\nNext, on your workstation: nodectl nodes"}, f.pass(b))

	t.Log("it returns, and the store is full")
	f.put(layout.Live+"a", `{"compose": 9}`)
	working := f.store.KV
	f.store.KV = fullStore{working}
	a = f.replica("a")
	require.Equal(t, []string{"RESOLVED a: down"}, f.pass(a, b))
	f.store.KV = working
	require.Empty(t, f.pass(a, b))
	require.Empty(t, f.pass(f.replica("a")))
}

func TestNoHeartbeatWhileNoMessageCanBeSent(t *testing.T) {
	f := newFixture(t)
	f.put(layout.NotificationSettings, notifyconf.Key.Encode(notifyconf.Settings{Webhook: f.url, Heartbeat: f.url, Delay: notifyconf.DefaultDelay}))
	a := f.replica("a")
	beats := func() int {
		f.pass(a)
		return int(f.beats.Swap(0))
	}
	a.started = f.now
	require.Equal(t, 4, beats(), "none in the first two minutes")
	f.status.Store(http.StatusNotFound)
	f.delete(layout.Live + "b")
	require.Equal(t, []int{5, 5, 5, 1, 0}, []int{beats(), beats(), beats(), beats(), beats()})
	f.status.Store(http.StatusOK)
	require.Positive(t, beats())
}

func TestOnlyTestedSettingsAreStored(t *testing.T) {
	f := newFixture(t)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	file := filepath.Join(t.TempDir(), "sent")
	running.Go(func() { Run(t.Context(), f.store, "a", filepath.Dir(file), file, func(string, error) {}) })
	configure := func(c Change) notifyconf.Settings {
		s, _, err := Configure(t.Context(), f.store, c)
		require.NoError(t, err)
		return s
	}
	good := configure(Change{Webhook: &f.url, Template: new("hunter2 {{message}}"), Delay: new(maxCalm)})
	require.Contains(t, <-f.bodies, "hunter2 TEST from a")
	require.NotContains(t, fmt.Sprint(good.Redacted()), "hunter2")

	closed := httptest.NewServer(nil)
	closed.Close()
	f.status.Store(http.StatusFound)
	for want, c := range map[string]Change{
		"responds with 302":        {Webhook: new(f.url + "x")},
		"connection refused":       {Heartbeat: new(closed.URL + "/hunter2")},
		"cannot use the webhook":   {Webhook: new("hunter2")},
		"cannot use the heartbeat": {Heartbeat: new(f.url + " ")},
		"no other placeholder":     {Template: new("{{message}} {{.Node}}")},
		"not valid JSON":           {Template: new(`{"hunter2": {{message}}}`)},
		"needs a webhook":          {Webhook: new(""), Template: new(notifyconf.Placeholder)},
		"from 5s to 1h":            {Delay: new(-time.Second)},
	} {
		_, _, err := Configure(t.Context(), f.store, c)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
		require.Equal(t, good, configure(Change{}))
	}

	f.status.Store(http.StatusOK)
	f.put(layout.NotifiedProblems, sentKey.Encode(record{"b: down": {}}))
	configure(Change{Webhook: new(f.url + "x")})
	s, err := load(t.Context(), f.store)
	require.NoError(t, err)
	require.Equal(t, record{"b: down": {Stage: unheard}}, s.sent)

	require.Equal(t, notifyconf.Settings{Delay: notifyconf.DefaultDelay}, configure(Change{Webhook: new("")}))
	s, err = load(t.Context(), f.store)
	require.NoError(t, err)
	require.Empty(t, s.sent, "the next receiver would miss these")
	require.Empty(t, s.tests)
}

func TestTextStaysText(t *testing.T) {
	f := newFixture(t)
	var n news
	for range 500 {
		n.begun = append(n.begun, finding.Finding{Kind: "a", Cause: "\"}\\\xff\nRESOLVED <!channel> <http://a|b> [b](http://a) @everyone {{message}} " + f.url})
	}
	text, _ := n.message()
	require.NoError(t, post(t.Context(), notifyconf.Settings{Webhook: f.url}, text))
	var body map[string]string
	require.NoError(t, json.Unmarshal([]byte(<-f.bodies), &body))
	require.Equal(t, map[string]string{"text": text, "content": text}, body)
	require.Less(t, len(text), 2000)
	require.NotRegexp(t, `\nRESOLVED|<\S|\]\(|@everyone|hunter2`, text)
	require.Contains(t, text, fmt.Sprintf("\n%d more", 500-strings.Count(text, "PROBLEM")))
}
