package provision

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

func describeLogins(logins []plan.Login) (lines []string) {
	for _, l := range logins {
		lines = append(lines, fmt.Sprintf("%s %s as %s (admin %t) through %s", l.Kind, l.Comment, l.User, l.IsAdmin, l.Through))
	}
	return lines
}

func (n *testNode) logins() []string {
	n.t.Helper()
	logins, err := n.Logins()
	n.must(err)
	return describeLogins(logins)
}

func TestLoginsNameTheirConfigs(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "owner", "bob")))
	n.write("/var/home/core/.ssh/authorized_keys", lineOf("eve")+"\nnonsense\n")
	n.must(n.setGroups("team", users(userWithKeys("core", "", "bob"), userWithKeys("carol", "password_hash: $6$a$b", "carol"), userWithKeys("denied", "", "dan"))+
		oneFile("/etc/ssh/sshd_config.d/a.conf", "DenyUsers denied\nPermitRootLogin no\n")))
	n.write("/etc/ssh/user_ca.pub", lineOf("signer")+"\n")
	assert.ElementsMatch(t, []string{
		"key eve as core (admin true) through /var/home/core/.ssh/authorized_keys",
		"key owner as core (admin true) through the node's own config",
		"key bob as core (admin true) through the node's own config",
		"key bob as core (admin true) through group team",
		"ca signer as core (admin true) through /etc/ssh/user_ca.pub",
		"key carol as carol (admin false) through group team",
		"ca signer as carol (admin false) through /etc/ssh/user_ca.pub",
		"password  as carol (admin false) through group team",
	}, n.logins())
}

func TestPreviewKnowsWhomAConfigRemoves(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "owner", "bob")))
	n.must(n.setGroups("team", users(userWithKeys("core", "", "alice", "bob"), userWithKeys("carol", "", "carol"))))
	p := n.preview("team", users(userWithKeys("core", ""), userWithKeys("alice", "", "alice")))
	assert.Equal(t, []string{"key bob as core (admin true) through group team", "key carol as carol (admin false) through group team"}, describeLogins(p.Removed))
	assert.Equal(t, []string{"carol"}, p.RemovedUsers)
	assert.Contains(t, describeLogins(p.Logins), "key bob as core (admin true) through the node's own config")

	n.must(n.setGroups("team", fmt.Sprintf("storage: {files: [{path: %score, overwrite: true, contents: {inline: %q}}]}", keys, lineOf("owner")+"\n")))
	assert.Equal(t, []string{"key owner as core (admin true) through group team"}, n.logins())
	assert.Equal(t, []string{"key bob as core (admin true) through the node's own config"}, describeLogins(n.preview("team", "").Returning))
}

func TestRevocationLeavesAnAdministrator(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "owner", "bob"), userWithKeys("guest", "", "guest")))
	_, owner := keyOfPerson("owner")
	_, bob := keyOfPerson("bob")
	revoke := func(records ...revocation.Record) []string {
		held, err := n.Revoke(records)
		n.must(err)
		return held
	}
	assert.Empty(t, revoke(revocation.Record{Key: bob, IsRevoked: true}))
	assert.Equal(t, []string{owner}, revoke(revocation.Record{Key: owner, IsRevoked: true}))
	assert.Equal(t, []string{"key owner as core (admin true) through the node's own config", "key guest as guest (admin false) through the node's own config"}, n.logins())

	// No config brings a revoked key back, or counts it as a way in.
	n.must(n.setGroups("team", users(userWithKeys("core", "", "bob"))))
	assert.Len(t, n.logins(), 2)
	n.fails(n.apply(butane, 0), "the key is revoked")

	assert.Empty(t, revoke(revocation.Record{Key: owner, IsRevoked: true}, revocation.Record{Key: bob}))
	assert.NotContains(t, fmt.Sprint(n.logins()), "owner")
	assert.Contains(t, fmt.Sprint(n.logins()), "bob")
}

func TestRevocationCountsOnNoKeyThatIsOnTrial(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "old")))
	_, old := keyOfPerson("old")
	records := []revocation.Record{{Key: old, IsRevoked: true}}
	config := users(userWithKeys("core", "", "new"))
	n.must(n.TryGroups(t.Context(), trialOf("team", config)))
	held, err := n.Revoke(records)
	n.must(err)
	assert.Equal(t, []string{old}, held)
	_, err = n.RevertGroups(errors.New("it has failed"))
	n.must(err)
	assert.Len(t, n.logins(), 1)

	n.must(n.setGroups("team", config))
	n.must(n.TryGroups(t.Context(), trialOf("web", oneFile("/etc/a", "one"))))
	held, err = n.Revoke(records)
	n.must(err)
	assert.Empty(t, held, "another trial delays nothing")
}

func TestANodeSaysWhichKeysItHasNotRevoked(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "owner")))
	_, certified := keyOfPerson("in no file")
	records := []revocation.Record{{Key: certified, IsRevoked: true}}
	ask := func() (r Response) {
		query, err := json.Marshal(Query{Revocations: records, IsDryRun: true})
		n.must(err)
		var out bytes.Buffer
		n.must(n.Respond(t.Context(), bytes.NewReader(query), &out))
		n.must(json.Unmarshal(out.Bytes(), &r))
		return r
	}
	assert.True(t, ask().IsBehind)
	_, err := n.Revoke(records)
	n.must(err)
	assert.False(t, ask().IsBehind)
}
