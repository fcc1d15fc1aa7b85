package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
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

// Logs has the newest lines of each container, so that a busy one hides no other.
func (d dashboardApplications) Logs(ctx context.Context, name, service string) ([]byte, error) {
	const newest = 200
	if !d.mayReadLogs {
		return nil, errors.New("permission denied: logs need the role operator")
	}
	found, err := d.At(appstatus.Public).Read(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("there is no application %q", name)
	}
	query := nodeapi.LogQuery{Project: name, Services: strings.Fields(service), Lines: []int{newest}}
	nodes, err := found[0].NodesWithLogs(query.Services)
	if err != nil {
		return nil, err
	}
	type nodeLogs struct {
		Node    string             `json:"node"`
		Entries []nodeapi.LogEntry `json:"entries,omitempty"`
		Failure string             `json:"failure,omitempty"`
	}
	all := []nodeLogs{}
	for _, r := range nodeapi.Logs.Ask(ctx, d.Nodes, nodes, 30*time.Second, query) {
		logs := nodeLogs{Node: r.Node, Entries: r.Values}
		if r.Err != nil {
			logs.Failure = r.Err.Error()
		}
		all = append(all, logs)
	}
	return json.Marshal(all)
}
