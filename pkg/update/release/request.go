package release

import (
	"fmt"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
)

// A Request is what the holder of a root key is asked to sign.
type Request struct {
	Version int64
	Expires time.Time
	Roles   []RequestedRole
	// A root needs a threshold of its own root keys, and one of those of the root before it.
	Incoming, Outgoing Tally
}

// A RequestedRole lists keys by their whole ID.
type RequestedRole struct {
	Name                 string
	Threshold            int
	Kept, Added, Revoked []string
}

// A Tally counts valid signatures. It is zero if none are needed.
type Tally struct{ Signed, Needed int }

// Complete says whether Accept would take the signatures.
func (r Request) Complete() bool {
	return r.Incoming.Signed >= r.Incoming.Needed && r.Outgoing.Signed >= r.Outgoing.Needed
}

// Progress describes the signatures so far.
func (r Request) Progress() string {
	text := fmt.Sprintf("%d of %d signatures by its own root keys", r.Incoming.Signed, r.Incoming.Needed)
	if r.Outgoing.Needed > 0 {
		text += fmt.Sprintf(", and %d of %d by the current ones", r.Outgoing.Signed, r.Outgoing.Needed)
	}
	return text
}

// describeRequest compares a root with its predecessor, which is nil for the first.
func describeRequest(current, next *rootMetadata) (Request, error) {
	r := Request{Version: next.Signed.Version, Expires: next.Signed.Expires, Incoming: tally(next, next)}
	if current != nil && current.Signed.Version+1 != r.Version {
		return r, fmt.Errorf("cannot use the request: it is for root %d, and the current root is %d", r.Version, current.Signed.Version)
	}
	if current != nil {
		r.Outgoing = tally(current, next)
	}
	for _, name := range Roles() {
		var before []string
		if current != nil {
			before = current.Signed.Roles[name].KeyIDs
		}
		after := next.Signed.Roles[name]
		added := missing(after.KeyIDs, before)
		r.Roles = append(r.Roles, RequestedRole{
			Name: name, Threshold: after.Threshold,
			Kept: missing(after.KeyIDs, added), Added: added, Revoked: missing(before, after.KeyIDs),
		})
	}
	return r, nil
}

// tally counts the root keys of trusted that have signed next. go-tuf reports only whether a
// threshold is reached, so this raises the threshold until it is not.
func tally(trusted, next *rootMetadata) Tally {
	role := trusted.Signed.Roles[metadata.ROOT]
	t := Tally{Needed: role.Threshold}
	probe := metadata.Root()
	probe.Signed.Keys = trusted.Signed.Keys
	for t.Signed < len(role.KeyIDs) {
		probe.Signed.Roles[metadata.ROOT] = &metadata.Role{KeyIDs: role.KeyIDs, Threshold: t.Signed + 1}
		if probe.VerifyDelegate(metadata.ROOT, next) != nil {
			break
		}
		t.Signed++
	}
	return t
}
