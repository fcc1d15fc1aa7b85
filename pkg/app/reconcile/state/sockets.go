package state

import "slices"

// Sockets says where a container takes clients. A port is written as in "80/tcp".
type Sockets struct {
	// Open are the ports on which it listens, at an address that other containers can reach.
	Open []string
	// Declared are the ports that its image or its file exposes, published or not.
	Declared []string
	// Published are the ports that its file publishes.
	Published []string
	// SharesSocket says that it listens on a Unix socket in a mount. Any other Unix socket is only for itself.
	SharesSocket bool
}

// IsServer reports whether other containers can connect to the container.
func (s Sockets) IsServer() bool { return len(s.Open) > 0 || s.SharesSocket }

// Serving returns the ports that are both open and declared.
func (s Sockets) Serving() []string {
	return Without(s.Open, func(port string) bool { return !slices.Contains(s.Declared, port) })
}

// Served is what the clients of a service could count on BEFORE a trial.
type Served struct {
	IsServer bool       `json:"isServer,omitempty"` // see Sockets
	Open     []string   `json:"open,omitempty"`     // likewise
	Digest   string     `json:"digest,omitempty"`   // see project.Summary
	Command  string     `json:"command,omitempty"`  // likewise
	Ports    []Listener `json:"ports,omitempty"`
	// Pages are the published ports without a domain that answered an HTTP request, by their numbers on the node.
	Pages []string `json:"pages,omitempty"`
	// IsUndeclared says that it had only ports which nothing declares, as a worker has for its metrics.
	IsUndeclared bool `json:"isUndeclared,omitempty"`
	// WasBusy says that it kept using the CPU or the disk, so that its successor may never come to rest.
	WasBusy bool `json:"wasBusy,omitempty"`
}

// SharedWith keeps the open ports that another replica has too. Only a leader may have the rest.
func (s Served) SharedWith(other Served) Served {
	s.Open = Without(s.Open, func(port string) bool { return !slices.Contains(other.Open, port) })
	s.IsServer = s.IsServer && other.IsServer
	return s
}
