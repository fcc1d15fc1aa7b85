package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
)

// dashboardApplications implements dashboard.Applications.
type dashboardApplications struct {
	*appstatus.Reader
	mayReadLogs bool // it is the nodes that decide
}

func (d dashboardApplications) Status(ctx context.Context) ([]byte, error) {
	found, err := d.Read(ctx, "")
	if err != nil {
		return nil, err
	}
	type card struct {
		appstatus.Application
		Tables [][][]string `json:"tables"`
	}
	cards := []card{}
	for _, app := range found {
		cards = append(cards, card{app, app.Tables()})
	}
	return json.Marshal(struct {
		Applications []card `json:"applications"`
		MayReadLogs  bool   `json:"mayReadLogs"`
	}{cards, d.mayReadLogs})
}

func (d dashboardApplications) Logs(ctx context.Context, name string) ([]byte, error) {
	const newest = 200
	if !d.mayReadLogs {
		return nil, errors.New("permission denied: logs need the role operator")
	}
	nodes, err := d.NodesOf(ctx, name)
	if err != nil {
		return nil, err
	}
	entries := []nodeapi.LogEntry{}
	for _, r := range nodeapi.Logs.Ask(ctx, d.Nodes, nodes, 30*time.Second, nodeapi.LogQuery{Project: name, Lines: []int{newest}}) {
		for _, e := range r.Values {
			e.Node = r.Node
			entries = append(entries, e)
		}
		if r.Err != nil {
			entries = append(entries, nodeapi.LogEntry{Time: time.Now(), Node: r.Node, Source: "nodectl", Message: "cannot read the logs: " + r.Err.Error()})
		}
	}
	slices.SortStableFunc(entries, func(a, b nodeapi.LogEntry) int { return a.Time.Compare(b.Time) })
	return json.Marshal(entries[max(0, len(entries)-newest):])
}
