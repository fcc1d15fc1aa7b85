package v2store

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// operations are the verbs of the scripts that write.
var operations = map[string]Operation{
	"set": OpSet, "create": OpCreate, "inorder": OpInOrder, "update": OpUpdate,
	"swap": OpSwap, "delete": OpDelete, "comparedelete": OpCompareDelete,
}

type script struct {
	store *mvcc.Store
	now   time.Time
	out   strings.Builder
}

func (s *script) encoder() *Encoder {
	return &Encoder{W: &s.out, Now: s.now, Left: func(int64) int64 { return 7 }}
}

// TestScripts plays testdata. A line is a verb, a path, and fields of a Request or words
// that stand for themselves; `v3` is a put or a delete past this package.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{store: mvcc.New(), now: time.Unix(1000, 0)}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			for line := range strings.Lines(d.Input) {
				s.play(t, strings.Fields(line))
			}
			return s.out.String()
		})
	})
}

func (s *script) play(t *testing.T, words []string) {
	r := &Request{Op: operations[words[0]], Path: Clean(words[1])}
	id, from := int64(0), s.store.View().Rev
	for _, word := range words[2:] {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "value":
			r.Value = value
		case "dir":
			r.Dir = true
		case "recursive":
			r.Recursive = true
		case "refresh":
			r.Refresh = true
		case "prevvalue":
			r.PrevValue = value
		case "previndex":
			fmt.Sscan(value, &r.PrevIndex)
		case "ttl":
			var ttl time.Duration
			fmt.Sscan(value, &ttl)
			id = lease.At(s.now.Add(ttl * time.Second))
		case "from":
			fmt.Sscan(value, &from)
		default:
			t.Fatalf("%s is unknown", word)
		}
	}
	view := s.store.View()
	switch words[0] {
	case "get":
		n, err := Get(view, r.Path, r.Dir || r.Recursive)
		if err != nil {
			s.fail(err)
			return
		}
		s.encoder().Get(view, n, r.Recursive)
	case "wait":
		changes, err := view.Changes(from)
		if err != nil {
			t.Fatal(err)
		}
		for event := range (Watch{r.Path, r.Recursive}).Events(changes) {
			s.encoder().Event(&event)
		}
	case "v3put", "v3delete", "expire":
		txn := s.store.Begin()
		for key := range strings.SplitSeq(words[1], ",") {
			switch words[0] {
			case "v3put":
				txn.Put([]byte(key), []byte(r.Value), id)
			case "v3delete":
				txn.Delete(only(key))
			case "expire":
				Expire(txn, key)
			}
		}
		txn.Commit()
	case "keys":
		for v := range view.Range(nil, nil, 0) {
			fmt.Fprintf(&s.out, "%s ", v.Key())
		}
		fmt.Fprintln(&s.out)
	default:
		s.write(t, r, id)
	}
}

func (s *script) write(t *testing.T, r *Request, id int64) {
	unwrapped, err := Unwrap(Wrap(r))
	if err != nil || *unwrapped != *r {
		t.Fatalf("%+v became %+v: %v", r, unwrapped, err)
	}
	txn := s.store.Begin()
	if err := Write(txn, r, id); err != nil {
		s.fail(err)
		return
	}
	txn.Commit()
	answer := NewAnswer(s.store.View())
	if answer.Event.New() {
		fmt.Fprint(&s.out, "new ")
	}
	s.encoder().Event(&answer.Event)
}

func (s *script) fail(err error) {
	if !errors.As(err, new(*Error)) {
		fmt.Fprintln(&s.out, err)
		return
	}
	text, _ := json.Marshal(err)
	fmt.Fprintf(&s.out, "%s\n", text)
}
