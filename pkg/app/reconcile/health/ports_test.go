package health

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichPortsANewContainerHasToOpen(t *testing.T) {
	before := state.Served{Open: []string{"22/tcp", "3000/tcp", "53/udp", "9100/tcp"}, Digest: "old"}
	const all = "22/tcp 3000/tcp 53/udp"
	for name, c := range map[string]struct {
		open, declared, published, digest string
		idle                              time.Duration
		lacks, givesUp                    string
	}{
		"all are open":                 {open: all, declared: all},
		"a socket for control":         {open: "9100/tcp", declared: "3000/tcp", digest: "new", idle: time.Hour, lacks: "3000"},
		"UDP":                          {open: "22/tcp 3000/tcp", declared: all, digest: "old", idle: time.Hour, lacks: "53/udp"},
		"no longer declared":           {declared: "8080/tcp"},
		"moved, and still starting":    {open: "4000/tcp", declared: "3000/tcp", idle: portPatience - 1, lacks: "3000"},
		"moved":                        {open: "4000/tcp", declared: "3000/tcp", idle: portPatience, givesUp: "3000"},
		"moved, but still published":   {open: "4000/tcp", declared: "3000/tcp", published: "3000/tcp", idle: time.Hour, lacks: "3000"},
		"it serves as its file says":   {open: "4000/tcp", declared: "3000/tcp 4000/tcp", published: "4000/tcp"},
		"moved by its image":           {open: "4000/tcp", declared: "3000/tcp 4000/tcp", digest: "old", idle: portPatience, givesUp: "3000"},
		"a new port for metrics":       {open: "4000/tcp", declared: "3000/tcp", digest: "old", idle: time.Hour, lacks: "3000"},
		"a random port":                {open: "41234/tcp", declared: "3000/tcp", digest: "new", idle: time.Hour, lacks: "3000"},
		"turned off by a setting":      {open: "3000/tcp", declared: "22/tcp 3000/tcp", digest: "new", idle: portPatience, givesUp: "22"},
		"closed with the old settings": {open: "3000/tcp", declared: "22/tcp 3000/tcp", digest: "old", idle: time.Hour, lacks: "22"},
	} {
		now := state.Sockets{Open: strings.Fields(c.open), Declared: strings.Fields(c.declared), Published: strings.Fields(c.published)}
		lack, givenUp := Opens(before, now, spec.Service{Service: &project.Service{}, Digest: c.digest}, c.idle)
		require.Equal(t, c.lacks, strings.TrimPrefix(lack.Problem, "has not opened its port "), name)
		require.Equal(t, c.givesUp, strings.Join(givenUp, " "), name)
	}
	lack, _ := Opens(before, state.Sockets{Open: []string{"4000/tcp"}, Declared: []string{"3000/tcp"}}, spec.Service{Service: &project.Service{}, Exposed: []string{"3000"}}, time.Hour)
	require.NotEmpty(t, lack.Problem, "the file exposes it")
	routed := spec.Service{Service: &project.Service{Routes: []project.Route{{Port: 4000}}}}
	lack, _ = Opens(before, state.Sockets{Open: []string{"4000/tcp"}, Declared: []string{"3000/tcp"}}, routed, 0)
	require.Zero(t, lack, "its domain has followed it")
}

func TestAPortThatIsOpenForOneClientDoesNotLast(t *testing.T) {
	sockets := state.Sockets{Open: []string{"21/tcp", "101/tcp", "9100/tcp"}, Declared: []string{"21/tcp", "100/tcp", "101/tcp", "102/tcp"}}
	open, listeners := Lasting(sockets, []state.Listener{{Port: 21, Accepts: true}, {Port: 101, Accepts: true}})
	require.Equal(t, []string{"21/tcp", "9100/tcp"}, open)
	require.Equal(t, []state.Listener{{Port: 21, Accepts: true}}, listeners)
}

func TestOnlyADeclaredPortOfThePredecessorShowsAStart(t *testing.T) {
	before := state.Served{Open: []string{"3000/tcp", "9100/tcp"}}
	declared := []string{"3000/tcp", "8080/tcp"}
	require.True(t, ShowsItsStart(before, true, state.Sockets{Open: []string{"3000/tcp"}, Declared: declared}))
	require.False(t, ShowsItsStart(before, true, state.Sockets{Open: []string{"8080/tcp", "9100/tcp"}, Declared: declared}))
	require.True(t, ShowsItsStart(state.Served{}, false, state.Sockets{Open: []string{"8080/tcp"}, Declared: declared}))
}
