package clustertest_test

import (
	"context"
	"encoding/json"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// A lockedNode is what `nodectl state appeal` reads from the header and the TPM.
type lockedNode struct {
	Cluster sealed.Cluster
	Ticket  string
	State   tpm.Policy
}

// appealAsLockedNode takes a lockedNode and a file for the reasons to wait, and prints the seal.
func appealAsLockedNode(c *cli.Call) error {
	var n lockedNode
	if err := json.Unmarshal([]byte(c.Args[0]), &n); err != nil {
		return err
	}
	granted, err := escrow.Appeal(context.Background(), n.Cluster, n.Ticket, n.State, func(reason error) {
		_ = os.WriteFile(c.Args[1], []byte(reason.Error()), 0o600) // the test waits for it
	})
	if err != nil {
		return err
	}
	return json.NewEncoder(c.Out).Encode(granted)
}
