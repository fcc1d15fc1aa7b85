// Package freezer has what boxd and its callers share for a freeze: a short pause of several
// containers that changes no status and sends no event. It is not for Docker's pause.
//
// The caller posts to Route on the host's own socket, with a parameter "id" for each container.
// boxd upgrades the connection, and sends a Report as a line of JSON for each Stage that it reaches.
// It thaws when the caller closes its half of the connection, or Longest after Freezing. It closes
// the connection BEFORE it lets anybody else freeze, pause, unpause or start one of the containers.
// If Thawed does not come, the caller thaws the containers through their files.
package freezer

import "time"

// Route is the path of the request.
const Route = "/containers/freeze"

// Longest is the time after which boxd thaws the containers unasked.
const Longest = 9500 * time.Millisecond

// A Stage says how far a freeze has come.
type Stage string

// These are the stages in their order. A freeze that fails omits Frozen.
const (
	Freezing Stage = "freezing" // is sent BEFORE the first container is frozen
	Frozen   Stage = "frozen"   // is sent AFTER all processes have stopped
	Thawed   Stage = "thawed"
)

// A Report is a message from boxd.
type Report struct {
	Stage Stage
	Files []File `json:",omitempty"` // comes with Freezing, and lacks the containers that do not run
	Error string `json:",omitempty"` // comes with Thawed
}

// An Inspection is what boxd adds to Docker's description of a container.
type Inspection struct {
	// LastFreeze is the latest time at which the container, or another of its group, was in a freeze.
	// During a freeze, it is the time of the response.
	LastFreeze time.Time `json:",omitzero"`
}
