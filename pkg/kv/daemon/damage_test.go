package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// startDamaged returns a member that does not know yet that the last of its 100 values is damaged.
func startDamaged(t *testing.T) *node {
	n := start(t, "--value-cache-bytes=2")
	type put struct {
		Key   []byte `json:"key"`
		Value []byte `json:"value"`
	}
	var puts []map[string]put
	for i := range 100 {
		puts = append(puts, map[string]put{"request_put": {fmt.Appendf(nil, "/k/%03d", i), bytes.Repeat(fmt.Appendf(nil, "(%03d)", i), 500)}})
	}
	body, err := json.Marshal(map[string][]map[string]put{"success": puts})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(n.dir+"/txn", body, 0o600))
	require.Contains(t, n.curl("-d", "@"+n.dir+"/txn", "http://h/v3/kv/txn"), `"succeeded":true`)
	require.NotContains(t, n.curl("--fail", "-d", "{}", "http://h/v3/maintenance/defragment"), "exit status") // the file now has each value once

	data, err := os.ReadFile(n.dir + "/data/db")
	require.NoError(t, err)
	file, err := os.OpenFile(n.dir+"/data/db", os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteAt([]byte("!"), int64(bytes.Index(data, []byte("(099)(099)"))))
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.Contains(t, n.curl("http://h/health"), `"health":"true"`)
	return n
}

func TestListThatMeetsDamageFailsAndRaisesTheAlarm(t *testing.T) {
	for name, list := range map[string][]string{
		"v2":   {"http://h/v2/keys/k"},
		"JSON": {"-d", `{"key":"L2sv","range_end":"L2sw"}`, "http://h/v3/kv/range"},
	} {
		t.Run(name, func(t *testing.T) {
			n := startDamaged(t)
			got := n.curl(append(list, "--fail", "--output", n.dir+"/list")...)
			require.Contains(t, got, "exit status")
			if name == "v2" {
				require.Contains(t, got, "curl: (18)", "the response has begun, and is cut")
			}
			n.wait("found damage in the database", nil)
			require.Contains(t, n.curl("http://h/health"), "ALARM CORRUPT")
			require.Contains(t, n.curl("http://h/readyz"), "alarm activated: CORRUPT")
			require.Contains(t, n.curl("http://h/v2/keys/k/098"), "(098)")
		})
	}
}
