package v2api

import (
	"bytes"
	"encoding/json"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// FuzzRequests plays lines of the form "PUT /a?value=1" into a store without a member, and
// checks what holds whatever they say.
func FuzzRequests(f *testing.F) {
	f.Add("PUT /a/b?value=1&ttl=5\nGET /a?recursive=true\nDELETE /a?recursive=true\nGET /a/b?wait=true")
	f.Add("POST /q?value=<&>\nPUT /q?dir=true&prevExist=true\nPUT /q/../x?prevIndex=1\nDELETE /x?prevValue=1")
	f.Add("PUT /a?value=1\nPUT /a?dir=true\nPUT /a/_h?refresh=true&ttl=1\nPUT /a?prevExist=false\nGET /\xff?recursive=1")
	now := time.Unix(1_000_000_000, 0)
	f.Fuzz(func(t *testing.T, script string) {
		store := mvcc.New()
		for line := range strings.Lines(script) {
			method, target, _ := strings.Cut(strings.TrimSpace(line), " ")
			path, query, _ := strings.Cut(target, "?")
			values, err := url.ParseQuery(query)
			if err != nil {
				continue
			}
			r, err := parse(method, path, values, now)
			if err != nil {
				continue
			}
			if r.write != nil {
				play(t, store, r.write)
			}
			check(t, store.View(), now)
		}
	})
}

// play runs a write, which makes one revision or none.
func play(t *testing.T, store *mvcc.Store, r *v2store.Request) {
	if unwrapped, err := v2store.Unwrap(v2store.Wrap(r)); err != nil || !reflect.DeepEqual(unwrapped, r) {
		t.Fatalf("%+v became %+v, %v", r, unwrapped, err)
	}
	before, txn := store.View().Rev, store.Begin()
	if err := v2store.Write(txn, r, 0); err != nil {
		return
	}
	txn.Commit()
	if after := store.View().Rev; after != before+1 {
		t.Fatalf("%+v leads from revision %d to %d", r, before, after)
	}
	event := v2store.NewAnswer(store.View()).Event
	var out bytes.Buffer
	(&v2store.Encoder{W: &out}).Event(&event)
	if !json.Valid(out.Bytes()) {
		t.Fatalf("%+v is answered with %q", r, out.Bytes())
	}
}

type node struct {
	Key   string
	Dir   bool
	Nodes []node
}

// check reads everything, and each node of that by itself.
func check(t *testing.T, view *mvcc.View, now time.Time) {
	root, err := v2store.Get(view, "", true)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	(&v2store.Encoder{W: &out, Now: now}).Get(view, root, true)
	var answer struct{ Node node }
	if err := json.Unmarshal(out.Bytes(), &answer); err != nil {
		t.Fatalf("%q: %v", out.Bytes(), err)
	}
	var visit func(n node)
	visit = func(n node) {
		if strings.ContainsRune(n.Key, '�') {
			return // JSON cannot say what it is called
		}
		if found, err := v2store.Get(view, v2store.Clean(n.Key), n.Dir); err != nil || found.Dir != n.Dir {
			t.Fatalf("%q is in the list, but reading it ends with %v", n.Key, err)
		}
		for _, child := range n.Nodes {
			visit(child)
		}
	}
	visit(answer.Node)
}
