//go:build full

package damage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An object is JSON. Bytes become base64, as the gateway wants them.
type object map[string]any

type pair struct {
	Key, Value []byte
	Revision   int64 `json:"mod_revision,string"`
}

// A response has the fields of all that are used here.
type response struct {
	Header struct {
		Revision int64 `json:",string"`
	}
	Kvs       []pair
	PrevKvs   []pair `json:"prev_kvs"`
	Succeeded bool
	Events    []struct{ Kv pair }
	Canceled  bool
}

func (m *member) request(method, path string, body object) (*http.Response, context.CancelFunc, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	var in io.Reader
	if body != nil {
		text, _ := json.Marshal(body) // it has only strings, bytes and numbers
		in = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, m.url+path, in)
	if err != nil {
		return nil, cancel, err
	}
	r.Close = true
	got, err := http.DefaultClient.Do(r)
	return got, cancel, err
}

// fetch fails unless the response is a success, and is whole by the rules of HTTP.
func (m *member) fetch(method, path string, body object) ([]byte, error) {
	got, cancel, err := m.request(method, path, body)
	defer cancel()
	if err != nil {
		return nil, err
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)
	if err == nil && got.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.300s", got.Status, text)
	}
	return text, err
}

func (m *member) call(path string, body object) (r response, err error) {
	text, err := m.fetch(http.MethodPost, "/v3/"+path, body)
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(text, &r)
}

func (m *member) isHealthy() bool {
	_, err := m.fetch(http.MethodGet, "/health", nil)
	return err == nil
}

func (m *member) metric(name string) float64 {
	text, _ := m.fetch(http.MethodGet, "/metrics", nil)
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(line, 64)
	return value
}

// failed judges a request that has failed. Only damage or an election is a reason, and the only
// member must then admit the damage.
func (w *world) failed(m *member, cause any) error {
	w.Refused()
	if len(w.members) > 1 || !m.runs() || w.harm.transient {
		return nil
	}
	if w.hurt == nil {
		return violated("a request fails without a reason", "%v", cause)
	}
	_, notReady := m.fetch(http.MethodGet, "/readyz", nil)
	if alarms := w.ask(m, "alarm", "list"); m.isHealthy() || notReady == nil || !strings.Contains(alarms.out, "CORRUPT") {
		return violated("healthy despite damage", "after %.300v, the alarms are %q", cause, alarms.out+alarms.errors)
	}
	return nil
}

func wrong(err error) error {
	if err == nil {
		return nil
	}
	return violated("a wrong response", "%v", err)
}

// change sends a request that makes the writes, and notes them.
func (w *world) change(m *member, path string, body object, writes ...write) (response, error) {
	r, err := m.call(path, body)
	if err == nil && path == "kv/txn" && !r.Succeeded {
		return r, nil
	}
	for _, one := range writes {
		one.revision = r.Header.Revision
		w.writes = append(w.writes, one)
	}
	return r, err
}

func putOf(one write) object { return object{"key": []byte(one.key), "value": []byte(one.value)} }

func (w *world) tryPut(m *member, key, size int) error {
	one := write{key: keyName(key), value: w.newValue(size)}
	_, err := w.change(m, "kv/put", putOf(one), one)
	return err
}

func (w *world) put(m *member, key, size int) error {
	if err := w.tryPut(m, key, size); err != nil {
		return w.failed(m, err)
	}
	return nil
}

func (w *world) tryFill(m *member, first, size int) error {
	var writes []write
	var puts []object
	for key := range fillCount {
		one := write{key: keyName(first + key), value: w.newValue(size)}
		writes, puts = append(writes, one), append(puts, object{"request_put": putOf(one)})
	}
	_, err := w.change(m, "kv/txn", object{"success": puts}, writes...)
	return err
}

// growLog sends a large request that changes no key, and that no alarm refuses.
func (m *member) growLog() error {
	none := []byte("none")
	compare := object{"key": none, "target": "VALUE", "value": make([]byte, 500<<10)}
	_, err := m.call("kv/txn", object{"compare": []object{compare}, "failure": []object{{"request_delete_range": object{"key": none}}}})
	return err
}

func (w *world) fill(m *member, first, size int) error {
	if err := w.tryFill(m, first, size); err != nil {
		return w.failed(m, err)
	}
	return nil
}

func (w *world) remove(m *member, key int) error {
	name := keyName(key)
	before := w.possible(name, 0)
	r, err := w.change(m, "kv/deleterange", object{"key": []byte(name), "prev_kv": true}, write{key: name})
	if err != nil {
		return w.failed(m, err)
	}
	if got := contentOf(r.PrevKvs)[name]; !slices.Contains(before, got) {
		return wrong(fmt.Errorf("%s was %s, and must have been %s", name, brief(got), brief(before...)))
	}
	return nil
}

// swap writes a key if it has the value that it should have.
func (w *world) swap(m *member, key int) error {
	one := write{key: keyName(key), value: w.newValue(1000)}
	before := w.possible(one.key, 0)
	compare := object{"key": []byte(one.key), "target": "VALUE", "value": []byte(before[0])}
	r, err := w.change(m, "kv/txn", object{"compare": []object{compare}, "success": []object{{"request_put": putOf(one)}}}, one)
	if err != nil {
		return w.failed(m, err)
	}
	if len(before) == 1 && r.Succeeded != (before[0] != "") {
		return wrong(fmt.Errorf("comparing %s with %s gives %t", one.key, brief(before...), r.Succeeded))
	}
	return nil
}

// sweep goes through all keys, so that a write is what meets the damage first.
func (w *world) sweep(m *member, how string) error {
	for key := range keyCount {
		count := len(w.writes)
		err := w.swap(m, key)
		if how == "delete" && err == nil && key%2 == 0 {
			err = w.remove(m, key+1)
		}
		if hasFailed := len(w.writes) > count && w.writes[len(w.writes)-1].revision == 0; err != nil || hasFailed {
			return err
		}
	}
	return nil
}

func contentOf(pairs []pair) map[string]string {
	content := map[string]string{}
	for _, p := range pairs {
		content[string(p.Key)] = string(p.Value)
	}
	return content
}

func (w *world) get(m *member, key int) error {
	r, err := m.call("kv/range", object{"key": []byte(keyName(key))})
	if err != nil {
		return w.failed(m, err)
	}
	return wrong(w.check(keyName(key), contentOf(r.Kvs)[keyName(key)], 0))
}

func allKeys() object { return object{"key": []byte(prefix), "range_end": []byte("/k0")} }

func (m *member) content() (map[string]string, error) {
	r, err := m.call("kv/range", allKeys())
	return contentOf(r.Kvs), err
}

func (w *world) list(m *member, api string) error {
	if api == "v3" {
		content, err := m.content()
		if err != nil {
			return w.failed(m, err)
		}
		return wrong(w.checkAll(content, 0, nil))
	}
	text, err := m.fetch(http.MethodGet, "/v2/keys/k?quorum=true", nil)
	if err != nil {
		return w.failed(m, err)
	}
	var listing struct {
		Node struct{ Nodes []struct{ Key, Value string } }
	}
	if err := json.Unmarshal(text, &listing); err != nil {
		return violated("a cut response looks like a success", "it ends with %q", text[max(0, len(text)-200):])
	}
	content := map[string]string{}
	for _, node := range listing.Node.Nodes {
		content[node.Key] = node.Value
	}
	return wrong(w.checkAll(content, 0, nil))
}

// watch reads the history up to the last acknowledged put.
func (w *world) watch(m *member) error {
	var want []write
	for _, one := range w.writes {
		if one.revision > max(w.compacted, 1) && one.value != "" {
			want = append(want, one)
		}
	}
	if len(want) == 0 {
		return nil
	}
	create := allKeys()
	create["start_revision"] = want[0].revision
	got, cancel, err := m.request(http.MethodPost, "/v3/watch", object{"create_request": create})
	defer cancel()
	if err != nil {
		return w.failed(m, err)
	}
	defer func() { _ = got.Body.Close() }()
	for lines := json.NewDecoder(got.Body); len(want) > 0; {
		var line struct {
			Result response
			Error  json.RawMessage
		}
		if err := lines.Decode(&line); err != nil || line.Error != nil || got.StatusCode != http.StatusOK {
			return w.failed(m, fmt.Sprintf("%v %s", err, line.Error))
		}
		if line.Result.Canceled { // by a compaction whose response was lost
			return nil
		}
		for _, e := range line.Result.Events {
			switch seen := (write{string(e.Kv.Key), string(e.Kv.Value), e.Kv.Revision}); {
			case len(want) == 0:
			case seen == want[0]:
				want = want[1:]
			case seen.revision >= want[0].revision:
				return wrong(fmt.Errorf("a watch gives %s at revision %d in place of %s at %d", brief(seen.value), seen.revision, brief(want[0].value), want[0].revision))
			}
		}
	}
	return nil
}

func (w *world) maintain(m *member, what string) error {
	args := map[string][]string{
		"compact": {"compaction", "--physical", fmt.Sprint(w.revision())}, "defrag": {"defrag"}, "hash": {"endpoint", "hashkv"}, "backup": {"backup", "now"},
	}[what]
	if what == "compact" {
		if w.revision() <= max(w.compacted, 1) {
			w.Skipped()
			return nil
		}
		w.compacted = w.revision()
	}
	if got := w.ask(m, args...); !got.ok {
		return w.failed(m, got.errors)
	}
	return nil
}

// parseExport returns the keys that a command has printed, and those that it has named as lost.
func parseExport(got outcome) (content map[string]string, lost []string) {
	content = map[string]string{}
	for line := range strings.Lines(got.out) {
		var record struct{ Key, Value string }
		_ = json.Unmarshal([]byte(line), &record) // the empty key is a wrong one
		content[record.Key] = record.Value
	}
	for line := range strings.Lines(got.errors) {
		if quoted, ok := strings.CutPrefix(strings.TrimSpace(line), "lost: "); ok {
			key, _ := strconv.Unquote(quoted)
			lost = append(lost, key)
		}
	}
	return content, lost
}

func (w *world) export(m *member) error {
	got := w.ask(m, "export")
	content, lost := parseExport(got)
	if got.ok {
		return wrong(w.checkAll(content, 0, nil))
	}
	if len(w.members) > 1 && len(lost) > 0 && m.program == "" {
		return violated("a key that another member has is called lost", "%q", lost)
	}
	mayHaveRestarted := w.harm.transient && !strings.Contains(got.errors, "all others were exported")
	if len(w.members) > 1 || !m.runs() || mayHaveRestarted {
		w.Refused()
		return nil
	}
	if err := w.checkSaved(content, lost); err != nil {
		return violated("intact keys are not saved", "export has %d keys: %v; it says %.300q", len(content), err, got.errors)
	}
	return w.failed(m, got.errors)
}

// checkSaved wants every key to be right or named, and no more named than the damage explains.
func (w *world) checkSaved(content map[string]string, lost []string) error {
	const keysInPage = 10
	if !w.harm.wide && len(lost) > keysInPage*w.harm.pages {
		return fmt.Errorf("%d keys are lost with %d pages", len(lost), w.harm.pages)
	}
	return w.checkAll(content, 0, lost)
}
