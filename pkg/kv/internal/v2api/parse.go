package v2api

import (
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// A request is what somebody wants of /v2/keys.
type request struct {
	write     *v2store.Request // nil for a read
	path      string           // clean
	wait      bool
	waitIndex int64
	stream    bool
	dir       bool
	recursive bool
	quorum    bool
	noValue   bool // answer a write without the nodes
}

// form is the fields of a request, the body's before the URL's. It keeps the first error.
type form struct {
	url.Values
	err error
}

func (f *form) fail(code v2store.Code, cause string) {
	if f.err == nil {
		f.err = &v2store.Error{Code: code, Cause: cause}
	}
}

func (f *form) flag(name string) bool {
	if !f.Has(name) {
		return false
	}
	value, err := strconv.ParseBool(f.Get(name))
	if err != nil {
		f.fail(v2store.InvalidField, `invalid value for "`+name+`"`)
	}
	return value
}

func (f *form) number(name string, code v2store.Code) int64 {
	if !f.Has(name) {
		return 0
	}
	value, err := strconv.ParseUint(f.Get(name), 10, 63)
	if err != nil {
		f.fail(code, `invalid value for "`+name+`"`)
	}
	return int64(value)
}

// parse reads a request. It does what etcd does with combinations that make no sense, but
// for its order: the first field that is wrong is the one that is told.
func parse(method, path string, values url.Values, now time.Time) (*request, error) {
	r := &request{path: v2store.Clean(path)}
	if len(values) == 0 && (method == http.MethodGet || method == http.MethodHead) {
		return r, nil
	}
	f := &form{Values: values}
	prevIndex := f.number("prevIndex", v2store.IndexNaN)
	r.waitIndex = f.number("waitIndex", v2store.IndexNaN)
	r.recursive = f.flag("recursive")
	f.flag("sorted") // everything is
	r.wait = f.flag("wait")
	r.dir = f.flag("dir")
	r.quorum = f.flag("quorum")
	r.stream = f.flag("stream")
	if r.wait && method != http.MethodGet {
		f.fail(v2store.InvalidField, `"wait" can only be used with GET requests`)
	}
	if f.Has("prevValue") && f.Get("prevValue") == "" {
		f.fail(v2store.PrevValueRequired, `"prevValue" cannot be empty`)
	}
	r.noValue = f.flag("noValueOnSuccess")
	write := &v2store.Request{
		Path: r.path, Value: f.Get("value"), Dir: r.dir, Recursive: r.recursive,
		PrevValue: f.Get("prevValue"), PrevIndex: prevIndex, Deadline: f.deadline(now),
	}
	write.Op = f.operation(method, write.PrevValue != "" || prevIndex > 0)
	if write.Refresh = f.flag("refresh"); write.Refresh {
		if write.Value != "" {
			f.fail(v2store.RefreshValue, "A value was provided on a refresh")
		}
		if write.Deadline == 0 {
			f.fail(v2store.RefreshTTL, "No TTL value set")
		}
	}
	if method != http.MethodGet && method != http.MethodHead {
		r.write = write
	}
	return r, f.err
}

// deadline returns when a node with the field ttl ends, 0 for one that stays.
func (f *form) deadline(now time.Time) int64 {
	if f.Get("ttl") == "" {
		return 0
	}
	ttl := f.number("ttl", v2store.TTLNaN)
	if ttl > (math.MaxInt64-now.UnixNano())/int64(time.Second) {
		f.fail(v2store.TTLNaN, `the value for "ttl" is too large`)
		return 0
	}
	return now.Add(time.Duration(ttl) * time.Second).UnixNano()
}

func (f *form) operation(method string, compare bool) v2store.Operation {
	exists := f.flag("prevExist")
	switch {
	case method == http.MethodPost:
		return v2store.OpInOrder
	case method == http.MethodDelete && compare:
		return v2store.OpCompareDelete
	case method == http.MethodDelete:
		return v2store.OpDelete
	case f.Has("prevExist") && !exists:
		return v2store.OpCreate
	case compare:
		return v2store.OpSwap
	case exists:
		return v2store.OpUpdate
	}
	return v2store.OpSet
}
