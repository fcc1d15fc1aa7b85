package plan

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

func TestNotesOfManyNodesTakeALineEach(t *testing.T) {
	all := Previews{}
	for i := range 200 {
		all[fmt.Sprintf("n%03d", i)] = nodeplan.Preview{Reads: []nodeplan.Read{{Unit: "a.service", Verb: "restart", Path: "/etc/a"}}}
	}
	all["odd"] = nodeplan.Preview{TakenOver: []string{"/etc/a"}}
	assert.Equal(t, []string{
		"n000, n001, n002, n003, n004 and 195 more: restarts a.service, which reads /etc/a",
		"odd: takes over /etc/a from the node's own config",
	}, all.Notes())
}

func TestRemovalNamesWhatStillAdmits(t *testing.T) {
	login := func(user, key, through string) nodeplan.Login {
		return nodeplan.Login{User: user, Kind: nodeplan.ByKey, Key: key, Comment: key + "@pc", Through: through}
	}
	removal := Previews{"n1": {Removed: []nodeplan.Login{login("core", "bob", "group team")}, RemovedUsers: []string{"carol"}}}.Removal("team")
	sentences, keys := removal.Remaining(map[string][]nodeplan.Login{
		"n1": {login("core", "alice", "group team"), login("root", "bob", "the node's own config"), {User: "carol", Kind: nodeplan.ByPassword, Through: "/etc/shadow"}},
		"n2": {login("core", "bob", "group db"), login("core", "bob", "group team"), login("core", "owner", "the platform")},
	})
	assert.Equal(t, []string{
		"n1: bob (bob@pc) still logs in as root, through the node's own config",
		"n1: a password at the console still logs in as carol, through /etc/shadow",
		"n2: bob (bob@pc) still logs in as core, through group db",
	}, sentences)
	assert.Equal(t, []string{"bob"}, keys)
	assert.True(t, removal.Concerns("bob") && removal.Concerns("carol"))
	assert.False(t, removal.Concerns("alice"))
}
