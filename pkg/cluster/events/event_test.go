package events

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The file has what releases have stored. Add lines to it, and change none.
func TestTheStoredFormStays(t *testing.T) {
	at := time.Date(2027, 1, 9, 10, 0, 0, 250e6, time.UTC)
	want := []Event{
		{Time: at, Author: "dana", Role: Operator, Verb: "secret set", Target: "secret/password", Result: OK, Detail: "--all"},
		{Time: at, Author: "ci", Role: Deployer, Verb: "exec", Target: "group/shop/web", Result: Failed, Detail: "sh, exit status 3", Node: "node2"},
		{Time: at, Author: "cluster", Role: Cluster, Verb: "rollout", Target: "group/shop", Result: Started, Restored: 7},
	}
	text, err := os.ReadFile("testdata/stored.txt")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Len(t, lines, len(want))
	for i, line := range lines {
		key, value, _ := strings.Cut(line, " ")
		require.Equal(t, key, want[i].key("ID"))
		require.Equal(t, value, string(want[i].encode()))
		got, isEvent := decode([]byte(strings.Replace(value, "{", `{"ofALaterRelease":1,`, 1)))
		require.True(t, isEvent)
		require.Equal(t, want[i], got)
	}
}

func FuzzAnEventIsHarmlessAndSmall(f *testing.F) {
	for _, seed := range []string{"", "a\x1b[2J\r\nb\u202e\u009b", "\xff\xfe", strings.Repeat(`"`, 999), strings.Repeat("é<", 999), "a/b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		decode([]byte(text))
		e := Event{Author: text, Role: Role(text), Verb: "v" + text, Target: text, Result: Result(text), Detail: text, Node: text}
		got, isEvent := decode(e.encode())
		require.True(t, isEvent)
		all := fmt.Sprint(got.Author, got.Role, got.Verb, got.Target, got.Result, got.Detail, got.Node)
		require.True(t, utf8.ValidString(all))
		require.False(t, strings.ContainsFunc(all, func(r rune) bool { return !unicode.IsPrint(r) }), "%q", all)
		require.Equal(t, 3, strings.Count(strings.TrimPrefix(e.key("ID"), layout.Events), "/"))
		require.Less(t, len(e.key(newID()))+len(e.encode()), 3<<10)
	})
}

func TestAURLLosesItsPasswordAndItsPath(t *testing.T) {
	got, _ := decode(Event{Verb: "follow", Detail: "https://me:hunter2@git.example.com/t0ken/a.git"}.encode())
	require.Equal(t, "https://git.example.com", got.Detail)
}

func TestAFloodPushesOutOnlyItsOwnEvents(t *testing.T) {
	floods := map[string]func(i int) Event{
		"deploys":                   func(int) Event { return Event{Author: "ci", Verb: "deploy"} },
		"sessions":                  func(int) Event { return Event{Author: "ci", Verb: "exec", Node: "n1"} },
		"rollouts":                  func(int) Event { return Event{Author: "cluster", Verb: "rollout"} },
		"a node that invents names": func(i int) Event { return Event{Author: fmt.Sprint("a", i), Verb: "exec", Node: "n9"} },
	}
	others := []Event{{Author: "dana", Verb: "label"}, {Author: "dana", Verb: "exec", Node: "n1"}, {Author: "cluster", Verb: "join"}, {Author: "ci", Verb: "stop"}}
	for name, flood := range floods {
		random := rand.New(rand.NewPCG(1, 2))
		var all []*mvccpb.KeyValue
		var flooded []string
		for i := range 500 {
			key := others[random.N(len(others))].key(newID())
			if i >= 100 {
				key = flood(i).key(newID())
				flooded = append(flooded, key)
			}
			all = append(all, &mvccpb.KeyValue{Key: []byte(key), CreateRevision: int64(i)})
		}
		random.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
		require.Equal(t, flooded[:300], surplus(all, 300), name)
		require.Len(t, surplus(all, 999), 500)
	}
}

func TestANodeVouchesOnlyForWhatANodeDoes(t *testing.T) {
	id := newID()
	claim := func(e Event) Event {
		got, _, isValid := admit(inboxKey(id, "n1"), e.encode())
		require.True(t, isValid)
		return got
	}
	require.Equal(t, Event{Author: "dana", Role: Operator, Verb: "exec", Node: "n1"}, claim(Event{Author: "dana", Role: Operator, Verb: "exec", Node: "n2", Restored: 1}))
	require.Equal(t, Event{Author: "n1", Role: Node, Verb: "deploy", Node: "n1"}, claim(Event{Author: "dana", Role: Operator, Verb: "deploy"}))
	require.Equal(t, "core@n1", claim(Event{Author: "core@n1", Role: Node, Verb: "drain"}).Author)
	_, _, isValid := admit(inboxKey("short", "n1"), Event{Verb: "exec"}.encode())
	require.False(t, isValid)
}

func TestFilters(t *testing.T) {
	now := time.Now()
	e := Event{Time: now, Author: "core@n1", Role: Operator, Verb: "secret set", Target: "group/shop/web", Result: OK, Node: "n2"}
	for _, f := range []Filter{
		{}, {Author: "core"}, {Author: "core@n1"}, {Author: "operator"}, {Verb: "secret"}, {Verb: "secret set"}, {Result: OK}, {Since: now},
		{Target: "group"}, {Target: "shop"}, {Target: "group/shop"}, {Target: "group/shop/web"}, {Target: "shop/web"}, {Target: "n2"}, {Target: "node/n2"},
	} {
		require.True(t, f.Matches(e), "%+v", f)
	}
	for _, f := range []Filter{{Author: "cor"}, {Verb: "se"}, {Target: "sho"}, {Target: "node/shop"}, {Result: Failed}, {Since: now.Add(1)}, {Author: "core", Verb: "label"}} {
		require.False(t, f.Matches(e), "%+v", f)
	}
}

func TestManyCommitsDoNotPushOutWhatAPersonHasDone(t *testing.T) {
	var all []*mvccpb.KeyValue
	var ofCommits []string
	for i := range 100 {
		e := Event{Author: "dana", Verb: "exec"}
		if i >= 20 {
			e = Event{Author: fmt.Sprintf("commit %07x (ann@example.com)", i), Verb: "follow"}
			ofCommits = append(ofCommits, e.key(fmt.Sprint(i)))
		}
		all = append(all, &mvccpb.KeyValue{Key: []byte(e.key(fmt.Sprint(i))), CreateRevision: int64(i)})
	}
	require.Equal(t, ofCommits[:50], surplus(all, 50))
}

func TestAFilterFindsEachAuthorOfACommit(t *testing.T) {
	e := Event{Author: "commit 1234567 (bob@example.com, eve@example.com)"}
	for _, author := range []string{e.Author, "bob@example.com", "eve@example.com", "eve", "1234567", "commit 1234567"} {
		require.True(t, Filter{Author: author}.Matches(e), author)
	}
	for _, author := range []string{"ob@example.com", "example.com", "commit 123"} {
		require.False(t, Filter{Author: author}.Matches(e), author)
	}
}
