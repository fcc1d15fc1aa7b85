package agent

import (
	"context"
	"os"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// runOfflineFindings leaves the node's findings for nodectl while it has no session, such as why a service waits.
func runOfflineFindings(ctx context.Context, env *Env) error {
	file := env.Root.Path(local.FindingsFile)
	defer func() { _ = os.Remove(file) }() // it may be missing
	for {
		session, sessionChanged := env.session.get()
		findings, findingsChanged := env.findings.get()
		if session != nil {
			_ = os.Remove(file) // it may be missing
		} else if err := writeFindings(file, findings); err != nil {
			env.Log.WithError(err).Warn("cannot leave the node's problems for nodectl")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-sessionChanged:
		case <-findingsChanged:
		}
	}
}

// writeFindings lets everybody read them, as every local program can read the node's status in the store.
func writeFindings(file string, byTopic map[string]finding.Finding) error {
	all := lists.InKeyOrder(byTopic)
	for i := range all {
		all[i].Cause = shorten(all[i].Cause)
	}
	return jsonfile.Write(file, all, 0o644)
}
