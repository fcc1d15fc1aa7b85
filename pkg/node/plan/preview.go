package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// A Preview is what a group's next config would do to one node, besides writing its files.
type Preview struct {
	Refusal   string   `json:"refusal,omitempty"`
	TakenOver []string `json:"takenOver,omitempty"`
	GivenBack []string `json:"givenBack,omitempty"`
	Reads     []Read   `json:"reads,omitempty"`
	Unread    []string `json:"unread,omitempty"` // changed files
	// Deferred says what takes effect only at the next boot, in sentences.
	Deferred []string `json:"deferred,omitempty"`
	// Repaired is the drift that the config would undo.
	Repaired []Drift `json:"repaired,omitempty"`
	// Removed are the logins that the group stops giving, and RemovedUsers the users that it stops listing.
	Removed      []Login  `json:"removed,omitempty"`
	RemovedUsers []string `json:"removedUsers,omitempty"`
	// Returning are logins of other configs that the group has kept out so far.
	Returning []Login `json:"returning,omitempty"`
	// Logins are all that the node would have.
	Logins []Login `json:"logins,omitempty"`
}

// A SecretUser is a unit that waits for a secret, or names its file.
type SecretUser struct {
	Unit string `json:"unit"`
}

// A Read is a service that would be told of a changed file.
type Read struct {
	Unit string      `json:"unit"`
	Verb change.Verb `json:"verb"`
	Path string      `json:"path"`
}

// AddReads takes the changes of WithReaders. In a group's first config on a node, a new file is no change.
func (p *Preview) AddReads(changes []change.Change, before *unitset.Set, isFirst bool) {
	for _, c := range changes {
		for _, r := range c.Readers {
			if before.Unit(strings.Replace(r.Unit, "@*.", "@.", 1)) != nil {
				p.Reads = append(p.Reads, Read{r.Unit, r.Verb, c.Path})
			}
		}
		isChanged := c.New.Kind != change.Absent && (c.Old.Kind != change.Absent || !isFirst)
		if isChanged && isUnread(c) {
			p.Unread = append(p.Unread, c.Path)
		}
	}
}

// AddLogins compares the logins of a node before and after the change of a group, whose records are old and next.
func (p *Preview) AddLogins(before, after []Login, old, next Layer) {
	p.Logins = after
	for _, l := range before {
		keepsKey := func(other Login) bool { return other.Through == l.Through && other.Key == l.Key }
		if l.Key != "" && l.Through == old.String() && !slices.ContainsFunc(after, keepsKey) {
			p.Removed = append(p.Removed, l)
		}
	}
	isPerson := func(user string) bool { return user != "root" && user != "core" }
	for _, user := range old.Record.Users {
		if isPerson(user) && !slices.Contains(next.Record.Users, user) {
			p.RemovedUsers = append(p.RemovedUsers, user)
		}
	}
	for _, l := range before {
		isDeleted := slices.ContainsFunc(next.Record.Accounts, func(s AccountSetting) bool { return s.User == l.User && s.Key == exists && s.Value == "false" })
		if isDeleted && l.Kind == ByKey && l.Through != old.String() {
			p.Removed = append(p.Removed, l)
		}
	}
	for _, l := range LostLogins(after, before) {
		if l.Through != next.String() {
			p.Returning = append(p.Returning, l)
		}
	}
}

// Losses are the ways into one node that the next configs of some groups would close together.
type Losses struct {
	Logins    []Login  `json:"logins,omitempty"`    // whichever config or file has given them
	AdminKeys []string `json:"adminKeys,omitempty"` // see Access.LostAdminKeys
	Ports     []uint16 `json:"ports,omitempty"`     // see lockout.LostPorts
	Sources   []string `json:"sources,omitempty"`   // see lockout.LostSources
	// SourcesLeft can reach sshd afterwards. It is set only together with Sources.
	SourcesLeft []string `json:"sourcesLeft,omitempty"`
}

// Lockouts returns the losses that need consent. Each continues "this".
// To remove some of the administrators is none of them.
func (lost Losses) Lockouts() (risks []string) {
	if len(lost.AdminKeys) > 0 {
		risks = append(risks, "removes or restricts every key with which an administrator logs in now: "+strings.Join(lost.AdminKeys, ", "))
	}
	for _, port := range lost.Ports {
		risks = append(risks, fmt.Sprintf("takes sshd off port %d", port))
	}
	if len(lost.Sources) > 0 {
		left := "no other host"
		if len(lost.SourcesLeft) > 0 {
			left = "only " + strings.Join(lost.SourcesLeft, ", ")
		}
		risks = append(risks, "closes SSH to some or all of "+strings.Join(lost.Sources, ", ")+", and leaves it open to "+left)
	}
	return risks
}

// LostLogins returns the logins of a node that a change removes.
func LostLogins(before, after []Login) []Login {
	return lists.Filter(before, func(l Login) bool {
		isSame := func(other Login) bool { return other.User == l.User && other.Kind == l.Kind && other.Key == l.Key }
		return !slices.ContainsFunc(after, isSame)
	})
}
