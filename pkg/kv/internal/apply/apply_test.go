package apply

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// TestScripts plays testdata: one request a line, as protocol buffer JSON, with keys and
// values in base64 as the format wants them. `reload` stores the state and loads it again.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		file, err := backend.Open(filepath.Join(t.TempDir(), "db"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		m, err := Load(file)
		if err != nil {
			t.Fatal(err)
		}
		follower, err := Load(file)
		if err != nil {
			t.Fatal(err)
		}
		index := uint64(0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "reload" {
				index++
				if err := file.Commit(m.TakeBatch(), index, 1); err != nil {
					t.Fatal(err)
				}
				if m, err = Load(file); err != nil {
					t.Fatal(err)
				}
				users := m.Auth.View()
				return fmt.Sprintf("revision %d, leases %v, alarms %d, users %v, roles %v, auth %v %d",
					m.Store.View().Rev, m.Leases.All(), len(m.Alarms()), users.Users(), users.Roles(), users.Enabled, users.Revision)
			}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				r := &etcdserverpb.InternalRaftRequest{}
				if err := protojson.Unmarshal([]byte(line), r); err != nil {
					t.Fatalf("%s: %v", line, err)
				}
				resp, err := m.Apply(r, time.Time{})
				_, followed := follower.ApplyUnanswered(proto.CloneOf(r), time.Time{})
				if fmt.Sprint(followed) != fmt.Sprint(err) || follower.Store.Revision() != m.Store.Revision() {
					t.Errorf("%sis %v at revision %d where nobody waits for it", line, followed, follower.Store.Revision())
				}
				if r.Txn != nil && ReadOnly(r.Txn) {
					if read, readErr := ReadTxn(m.Store.View(), r.Txn); fmt.Sprint(read, readErr) != fmt.Sprint(resp, err) {
						t.Errorf("%sis %v, %v without the log", line, read, readErr)
					}
				}
				if err != nil {
					fmt.Fprintln(&out, err)
					continue
				}
				data, err := protojson.Marshal(resp)
				if err != nil {
					t.Fatal(err)
				}
				// protojson varies its blanks on purpose.
				fmt.Fprintln(&out, strings.ReplaceAll(string(data), " ", ""))
			}
			return out.String()
		})
	})
}
