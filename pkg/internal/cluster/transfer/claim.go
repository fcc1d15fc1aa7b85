package transfer

import "github.com/corebox-os/corebox/pkg/cluster/layout"

// ClaimKey has a Claim, under a lease of the command that moves or restores data of a group. That command
// can store its revision only while the key is there.
func ClaimKey(group string) string { return layout.Rollouts + "moves/" + group }

// A Claim announces data that is on its way to some nodes.
type Claim struct {
	ID string `json:"id"`
	// Blobs are the files of the built images that each node may get before a revision gives it their services.
	Blobs map[string][]string `json:"blobs,omitempty"`
}
