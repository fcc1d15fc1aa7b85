package netboot

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/installer"
)

// A State is how far a host has come.
type State string

// The states, in the order of an installation. Only the three from Approved get boot files.
const (
	Waiting    State = "waiting"    // it has asked, and has no approval
	Approved   State = "approved"   // it has not asked since
	Booting    State = "booting"    // it was offered a boot file
	Installing State = "installing" // it has fetched its config
	Installed  State = "installed"
	Joined     State = "joined" // its token is spent
	Failed     State = "failed"
	Expired    State = "expired" // the approval ended before the installation did
)

// An Approval is what the operator has decided about a host.
type Approval struct {
	Expires time.Time `json:"expires,omitzero"`
	Disk    string    `json:"disk,omitempty"` // the rule that chooses it
	Erase   bool      `json:"erase,omitempty"`
	Name    string    `json:"name,omitempty"`

	// Join gives the host a token, which grants Labels. It is a watcher's unless Replica is set.
	Join    bool            `json:"join"`
	Replica bool            `json:"replica,omitempty"`
	Labels  registry.Labels `json:"labels,omitempty"`
}

// A Sighting is what a host's latest DHCP request said about it.
type Sighting struct {
	MAC      ID        `json:"mac,omitempty"`
	UUID     ID        `json:"uuid,omitempty"`
	Firmware string    `json:"firmware,omitempty"`
	Seen     time.Time `json:"seen,omitzero"`
}

// A Host is an entry of the list. It holds no secret.
type Host struct {
	ID      ID     `json:"id"`
	State   State  `json:"state"`
	Problem string `json:"problem,omitempty"`
	Sighting
	Approval
}

// A record is an approved host as it is stored.
type record struct {
	Host
	// Secret is in the host's URLs. It is new with each approval.
	Secret string `json:"secret"`
	// Token is the join token that the host was given, until that is spent or has ended.
	Token string `json:"token,omitempty"`
	// Restarts counts the host's boots in the middle of an installation.
	Restarts int `json:"restarts,omitempty"`
}

// rule returns the installer's rule. The installer replaces an installation that has another ID
// and has never booted, so a new ID after each restart puts the current token on the disk. With
// Erase it would replace one that has booted too, so there the ID lasts for the whole approval.
func (r record) rule() string {
	sum := sha256.Sum256([]byte(r.Secret))
	if r.Erase {
		return fmt.Sprintf("%s,erase,reinstall=%x", r.Disk, sum[:8])
	}
	return fmt.Sprintf("%s,reinstall=%x-%d", r.Disk, sum[:8], r.Restarts)
}

// Problems that only the operator can solve.
const (
	problemPresent = "it already has corebox on a disk; to replace that, approve it again with --erase"
	problemToken   = "it is installed, but its token ended before it joined; approve it again with --erase"
)

// problemUnknown is no failure: the cluster forgets spent tokens too.
const problemUnknown = "the cluster no longer knows its token; 'nodectl nodes' shows whether it has joined"

// finish takes in the installer's report.
func (r *record) finish(report installer.Report) {
	// After a restart, what is present may be this installation, whose report was lost.
	foundAnother := report.Status == installer.StatusPresent && r.Restarts == 0
	switch {
	case report.Status == installer.StatusFailed:
		r.State, r.Problem = Failed, fmt.Sprintf("the installer says: %.500s", report.Error)
	case foundAnother:
		r.State, r.Problem = Failed, problemPresent
	case r.Join && r.Token == "":
		r.State, r.Problem = Failed, problemToken
	default:
		r.State, r.Problem = Installed, ""
	}
}

func (h Host) stateAt(now time.Time) State {
	if h.State.unfinished() && !now.Before(h.Expires) {
		return Expired
	}
	return h.State
}

func (s State) unfinished() bool { return s == Approved || s == Booting || s == Installing }

// boots reports whether the host gets boot files. Otherwise its firmware goes on to its disk.
func (h Host) boots(now time.Time) bool { return h.stateAt(now).unfinished() }

// covers reports whether the approval is for this card. Cheap boards share UUIDs, so one for a
// UUID stays with the first card that uses it.
func (h Host) covers(s Sighting) bool {
	if h.ID == s.MAC {
		return true
	}
	return h.ID == s.UUID && (h.MAC == "" || h.MAC == s.MAC)
}
