package recorddb

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

type sample struct {
	A int               `json:",omitempty"`
	L []sample          `json:",omitempty"`
	M map[string]sample `json:",omitempty"`
	T time.Time         `json:",omitzero"`
	Z struct{ A int }   `json:",omitzero"`
}

func TestPut(t *testing.T) {
	db, err := Open(filepath.Join(t.TempDir(), "db"), 1)
	require.NoError(t, err)
	for _, test := range []struct{ name, stored, put, want string }{
		{"large number", `{"A":1,"x":18446744073709551615}`, `{"A":2}`, `{"A":2,"x":18446744073709551615}`},
		{"cleared field", `{"A":1,"x":null}`, `{}`, `{"x":null}`},
		{"map", `{"M":{"a":{"x":1},"b":{"x":2}}}`, `{"M":{"a":{"A":1},"c":{}}}`, `{"M":{"a":{"A":1,"x":1},"c":{}}}`},
		{"omitted struct", `{"Z":{"x":1}}`, `{"A":1}`, `{"A":1,"Z":{"x":1}}`},
		{"struct appears", `{"Z":{"A":0,"x":1}}`, `{"Z":{"A":1}}`, `{"Z":{"A":1,"x":1}}`},
		{"element moves", `{"L":[{"A":1,"x":1},{"A":2,"x":2}]}`, `{"L":[{"A":2},{"A":3}]}`, `{"L":[{"A":2,"x":2},{"A":3}]}`},
		{"element changes", `{"L":[{"A":1,"x":1}]}`, `{"L":[{"A":2}]}`, `{"L":[{"A":2,"x":1}]}`},
		{"equal elements", `{"L":[{"x":1},{"x":2}]}`, `{"L":[{},{},{}]}`, `{"L":[{"x":1},{"x":2},{}]}`},
		{"undecodable", `{"A":`, `{"A":1}`, `{"A":1}`},
	} {
		require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucket([]byte(test.name))
			require.NoError(t, err)
			require.NoError(t, b.Put([]byte("key"), []byte(test.stored)))
			var record sample
			require.NoError(t, json.Unmarshal([]byte(test.put), &record))
			require.NoError(t, Put(b, "key", record))
			if got := string(b.Get([]byte("key"))); got != test.want {
				t.Errorf("%s: got %s, want %s", test.name, got, test.want)
			}
			return nil
		}))
	}
	require.NoError(t, db.Close())
}

func TestSalvage(t *testing.T) {
	if got := Salvage[sample]([]byte(`{"T":"soon","L":[{},7],"A":3}`)); got.A != 3 || got.L != nil {
		t.Errorf("got %+v", got)
	}
}

func TestNewerFormat(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := Open(path, 2)
	require.NoError(t, err)
	require.NoError(t, db.Close())
	before, err := os.ReadFile(path)
	require.NoError(t, err)
	if _, err := Open(path, 1); err == nil || !strings.Contains(err.Error(), `has format "2"`) {
		t.Errorf("got %v", err)
	}
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the refused file has changed: %v", err)
	}
}
