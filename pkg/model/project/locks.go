package project

// RunDir has what a node knows of its projects until the next boot.
const RunDir = "/run/corebox/compose"

// LocksFile has a LockVerdict by the name of each lock that has a problem. noded writes it after each comparison.
const LocksFile = RunDir + "/locks"

// A LockVerdict says why a node should not have a lock.
type LockVerdict struct {
	CannotStart string `json:"cannotStart,omitempty"` // a service lacks its container, a network or a secret
	Broken      string `json:"broken,omitempty"`      // the node has the lock, and a service does not work
}
