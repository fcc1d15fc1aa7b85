package policy

import (
	"cmp"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A State is the last step of an update that a node reported.
type State string

// The states. A node that has reported nothing is Idle.
const (
	Idle        State = "idle"
	Downloading State = "downloading"
	Downloaded  State = "downloaded"
	Installed   State = "installed"
	Completed   State = "completed"
	Failed      State = "failed"
	Cancelled   State = "cancelled"
)

// Updating says whether an update has begun and not ended.
func (s State) Updating() bool { return s == Downloading || s == Downloaded || s == Installed }

func stateAfter(kind omaha.Kind) State {
	return [...]State{
		omaha.DownloadStarted: Downloading, omaha.DownloadFinished: Downloaded, omaha.Installed: Installed,
		omaha.Completed: Completed, omaha.Failed: Failed, omaha.Cancelled: Cancelled,
	}[kind]
}

// A Node is what the server remembers of one.
type Node struct {
	ID       string    `json:"id"`
	Alias    string    `json:"alias,omitempty"`
	Group    string    `json:"group"`
	Version  string    `json:"version"`
	LastSeen time.Time `json:"lastSeen"`
	State    State     `json:"state"`
	Target   string    `json:"target,omitempty"`  // the version that State is about
	Offered  string    `json:"offered,omitempty"` // the version last offered
	Counted  string    `json:"counted,omitempty"` // the last version whose failure on it counted

	Platform manifest.Platform `json:"platform,omitempty"` // "" if the node names none
	HasToken bool              `json:"hasToken,omitempty"` // it has sent the node token, and needs it from now on
}

// ReleasePlatform is the platform whose releases the node takes.
func (n *Node) ReleasePlatform() manifest.Platform {
	return cmp.Or(n.Platform, manifest.DefaultPlatform)
}

// Record applies a node's event, and returns false for a repetition. A failure counts
// against a version only if the node was offered it, and only once.
func (g *Group) Record(n *Node, e omaha.Event) bool {
	state, version := stateAfter(e.Kind), cmp.Or(e.Version, n.Offered)
	if state == Completed && e.Version == "" && n.Version != version {
		return false // update_engine sends this after every boot
	}
	if n.State == state && n.Target == version {
		return false
	}
	n.State, n.Target = state, version
	wasOffered := version != "" && version == n.Offered
	if state == Failed && wasOffered && version != n.Counted {
		if g.Failures == nil {
			g.Failures = map[string]int{}
		}
		g.Failures[version]++
		n.Counted = version
	}
	return true
}

// Lost says whether a node installed an update and then fell silent for too long. Time
// before the server started does not count, because no node could be heard then.
func (g *Group) Lost(n *Node, started, now time.Time) bool {
	if n.State != Installed || n.Version == n.Target {
		return false
	}
	timeout, _ := manifest.ParseDuration(g.Timeout) // checked by Validate
	return timeout > 0 && min(now.Sub(n.LastSeen), now.Sub(started)) > timeout
}
