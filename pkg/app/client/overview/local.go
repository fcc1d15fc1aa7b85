//go:build !client

package overview

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/aging"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// LocalWarnings returns those that a node can find without the store. While noded runs, they include its problems.
func LocalWarnings(ctx context.Context, root local.Root) []Problem {
	status, _ := control.Client{Socket: root.Path(control.Socket)}.Peek(ctx) // updated may be off
	all := append(aging.Warnings(root, time.Now()), status.Findings...)
	for _, f := range offlineFindings(root) {
		if !slices.ContainsFunc(all, func(other finding.Finding) bool { return other.Topic() == f.Topic() }) {
			all = append(all, f)
		}
	}
	for i := range all {
		all[i].Node = "this node"
	}
	return list(all)
}

// offlineFindings returns none while noded has a session, or does not run.
func offlineFindings(root local.Root) (all []finding.Finding) {
	if _, err := os.Stat(root.Path(local.ReportFile)); err != nil {
		return nil
	}
	text, _ := os.ReadFile(root.Path(local.FindingsFile)) // it may be missing
	if json.Unmarshal(text, &all) != nil {
		return nil
	}
	return all
}
