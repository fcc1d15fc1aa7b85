package sealed

import "github.com/corebox-os/corebox/pkg/disk/tpm"

// A Deposit is what a node leaves with its cluster, so that the cluster can seal the key again.
type Deposit struct {
	Key []byte `json:"key"` // the node key: a SECRET
	// Ticket is in the header too. It shows that a request comes from the holder of the disk.
	Ticket string     `json:"ticket"`
	Policy tpm.Policy `json:"policy"` // of the last boot that unlocked
}
