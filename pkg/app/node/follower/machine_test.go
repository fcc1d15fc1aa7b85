//go:build !client

package follower

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func TestTheCauseOfAStoredTrialReachesTheRollout(t *testing.T) {
	for stored, cause := range map[string]errcode.Cause{
		`{"id": "1", "failure": "it is broken", "cause": {"code": "crashed", "service": "db"}}`: {Code: errcode.Crashed, Service: "db"},
		`{"id": "1", "failure": "service db has exited with code 1"}`:                           {Code: errcode.Other},
	} {
		node := &provision.Node{Root: t.TempDir(), Log: io.Discard}
		file := filepath.Join(node.Root, "var/lib/corebox/config/trial.json")
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(stored), 0o600))

		var output bytes.Buffer
		require.NoError(t, Serve(t.Context(), node, strings.NewReader(`{"verb": "confirm", "trial": {"id": "1"}}`), &output))
		var reply Reply
		require.NoError(t, json.Unmarshal(output.Bytes(), &reply))
		progress := rollout.Progress{Turn: &rollout.Turn{Moves: map[string]rollout.Move{"shop": {Revision: 1}}}}
		failure := progress.End("n1", nil, reply.Failure, reply.Cause).Failures["shop"]
		require.Equal(t, cause, errcode.CauseOf(failure.Err()), reply.Failure)
	}
}
