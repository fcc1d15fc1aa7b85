package transfer

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// frameOf070 is the most that an earlier release takes from restic, and in a message.
const frameOf070 = 64 << 20

func withFile(name string, size int) project.Service {
	return project.Service{Name: name, Files: []project.File{{Path: "project/code", Data: make([]byte, size)}}}
}

func TestARecorderNeverLeavesOutTheOwner(t *testing.T) {
	r := Recorder{Owner: "db"}
	r.Add(project.Service{Name: "db", Hidden: []string{strings.Repeat("a", 31<<20)}})
	r.Add(project.Service{Name: "web", Hidden: []string{strings.Repeat("a", 30<<20)}})
	r.Add(withFile("proxy", 10))
	var names []string
	for _, s := range r.Services() {
		names = append(names, s.Name)
	}
	require.Equal(t, []string{"db", "proxy"}, names)
}

func TestAnInvalidDefinitionIsRefused(t *testing.T) {
	tooMany := `{"services": [{}` + strings.Repeat(",{}", project.MaxServices) + `]}`
	for _, text := range []string{"", "null", `{"revision": 1`, `{"services": [{}`, `{"services": {}}`, `{"services": [{"name": 1}]}`, tooMany} {
		_, err := ReadDefinition(strings.NewReader(text), "db")
		require.ErrorContains(t, err, "/definition.json is invalid", text)
	}
}

func TestARequestTakesManyServicesWithTheirFiles(t *testing.T) {
	c := NewClient(t.Context(), func(string, string) {})
	var received []project.Service
	node, done := open(t, c, "a", func(_ context.Context, r Request, _ *Stream) (Reply, error) {
		received = r.Services
		return Reply{}, nil
	})
	sent := slices.Repeat([]project.Service{withFile("web", 4<<20)}, 13)
	_, err := node.Call(Request{Verb: Prepare, Services: sent})
	require.NoError(t, err)
	c.Close()
	<-done
	require.Len(t, received, 13)
	require.Len(t, received[12].Files[0].Data, 4<<20)
}

func FuzzReadDefinition(f *testing.F) {
	f.Add(`{"revision": 1, "manifest": {"compose": 1}, "later": [1], "services": [{"name": "db", "files": [{"path": "a", "data": "AA=="}]}]}`)
	f.Add(`{"services": null}`)
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ReadDefinition(strings.NewReader(text), "db")
		require.NotEqual(t, d == nil, err == nil)
	})
}
