package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/fanout"
)

// dashboardApplications implements dashboard.Applications.
type dashboardApplications struct {
	*apps.Reader
	mayReadLogs bool // it is the nodes that decide
}

func (d dashboardApplications) Status(ctx context.Context) ([]byte, error) {
	found, err := d.Read(ctx, "")
	if err != nil {
		return nil, err
	}
	type card struct {
		apps.Application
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
	query := url.Values{"project": {name}, "lines": {strconv.Itoa(newest)}}
	entries := []ctl.LogEntry{}
	fanout.Run(ctx, fanout.Request{Access: d.Access, Path: "/v1/logs?" + query.Encode(), Timeout: 30 * time.Second}, nodes, fanout.Handler[ctl.LogEntry]{
		Object: func(node string, e ctl.LogEntry) {
			e.Node = node
			entries = append(entries, e)
		},
		End: func(node string, err error) {
			if err != nil {
				entries = append(entries, ctl.LogEntry{Time: time.Now(), Node: node, Source: "nodectl", Message: "cannot read the logs: " + err.Error()})
			}
		},
	})
	slices.SortStableFunc(entries, func(a, b ctl.LogEntry) int { return a.Time.Compare(b.Time) })
	return json.Marshal(entries[max(0, len(entries)-newest):])
}
