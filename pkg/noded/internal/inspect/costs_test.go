package inspect

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

type noting struct {
	name   string
	writes *[]string
}

func (w noting) Write(p []byte) (int, error) {
	*w.writes = append(*w.writes, w.name+" "+string(p))
	return len(p), nil
}

func TestOutputIsJoinedAndKeepsItsOrder(t *testing.T) {
	var frames []byte
	for _, text := range []string{"a", "b", "E", "c", "d"} {
		kind := stdcopy.Stdout
		if text == "E" {
			kind = stdcopy.Stderr
		}
		frames = append(binary.BigEndian.AppendUint32(append(frames, byte(kind), 0, 0, 0), 1), text...)
	}
	var writes []string
	require.NoError(t, demultiplex(noting{"out", &writes}, noting{"err", &writes}, bytes.NewReader(frames)))
	require.Equal(t, []string{"out ab", "err E", "out cd"}, writes)
}

func TestOnlyAnOperatorKeepsAConnection(t *testing.T) {
	f := newFixture(t, message(1, "first"))
	for role, want := range map[layout.Role]int{layout.Operator: 1, layout.Application: 3} {
		transport, connections := &http.Transport{TLSClientConfig: f.ClientTLS(f.Issue("alice", "alice", role))}, 0
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
			if !info.Reused {
				connections++
			}
		}})
		for range 3 {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url+"/v1/logs", nil)
			require.NoError(t, err)
			response, err := transport.RoundTrip(request)
			require.NoError(t, err)
			_, err = io.Copy(io.Discard, response.Body)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
		}
		require.Equal(t, want, connections, role)
	}
}

func TestOnlyAProjectHasLongLogs(t *testing.T) {
	q, err := parseQuery(url.Values{"project": {"shop"}, "lines": {"10000", "50000"}})
	require.NoError(t, err)
	require.Equal(t, 50_000, q.lines)
	require.True(t, q.IsLong())
	_, err = parseQuery(url.Values{"lines": {"10000", "50000"}})
	require.ErrorContains(t, err, "only a project")
	_, err = parseQuery(url.Values{"project": {"shop"}, "lines": {"10000", "-1"}})
	require.Error(t, err)
}

func TestLongLogsAreMergedByTime(t *testing.T) {
	var cursors []cursor
	for id, seconds := range map[string][]int64{"a": {1, 4, 5}, "b": {2}, "c": {3, 6}} {
		var entries []entry
		for _, second := range seconds {
			entries = append(entries, entry{Time: time.Unix(second, 0)})
		}
		next, stop := iter.Pull(slices.Values(entries[1:]))
		defer stop()
		cursors = append(cursors, cursor{id, entries[0], next})
	}
	var merged []string
	for id, e := range mergeByTime(cursors) {
		merged = append(merged, fmt.Sprint(id, e.Time.Unix()))
	}
	require.Equal(t, "a1 b2 c3 a4 a5 c6", strings.Join(merged, " "))
}

func TestSecretsAreLookedAtForEachRead(t *testing.T) {
	arriving := io.MultiReader(strings.NewReader("one\ntwo\nbefore sesa"), strings.NewReader("me\nsesame\n"))
	source := logSource{io.NopCloser(arriving), func(line []byte) entry { return entry{Message: string(line)} }}
	redactors := []*strings.Replacer{strings.NewReplacer(), strings.NewReplacer("sesame", "x")}
	next := func() (first *strings.Replacer) {
		first, redactors = redactors[0], redactors[1:]
		return first
	}
	var messages []string
	require.NoError(t, readEntries(source, time.Time{}, next, func(e entry) error {
		messages = append(messages, e.Message)
		return nil
	}))
	require.Equal(t, []string{"one", "two", "before x", "x"}, messages)
}
