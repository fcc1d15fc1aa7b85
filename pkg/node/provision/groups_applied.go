//go:build !client

package provision

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const groupsFile = stateDir + "/groups.json"

func (n *Node) groups() (groups appliedGroups, file change.Entry, err error) {
	file, err = n.tree().Lookup(groupsFile)
	if err != nil {
		return appliedGroups{}, file, err
	}
	groups, err = parseGroups(file)
	return groups, file, err
}

func parseGroups(file change.Entry) (groups appliedGroups, err error) {
	groups = appliedGroups{}
	if file.Kind != change.Absent {
		err = json.Unmarshal(file.Data, &groups)
		if err != nil {
			err = fmt.Errorf("cannot read %s: %w", groupsFile, err)
		}
	}
	return groups, err
}

// planGroups returns the changes for some groups' documents. The last updates groupsFile.
func (n *Node) planGroups(ctx context.Context, documents []GroupDocument) ([]change.Change, error) {
	var report document.Report
	configs := make([]*config.Config, len(documents))
	for i, d := range documents {
		configs[i] = new(config.Config)
		if d.Digest != "" {
			configs[i] = n.load(ctx, Document{Name: d.Group, Text: d.Text}, &report)
		}
	}
	if report.Failed() {
		return nil, refusal(&report)
	}
	_, changes, err := n.stackGroups(documents, configs)
	return changes, err
}

// stackGroups is planGroups for documents that are loaded.
func (n *Node) stackGroups(documents []GroupDocument, configs []*config.Config) (*stack, []change.Change, error) {
	own, _, err := n.applied()
	if err != nil {
		return nil, nil, err
	}
	groups, old, err := n.groups()
	if err != nil {
		return nil, nil, err
	}
	var report document.Report
	// A node that was away may hold a file of one group that now belongs to another. The
	// second round takes all the old configs away first.
	for _, removeFirst := range []bool{false, true} {
		report = document.Report{}
		s := &stack{Overlay: plan.Overlay{System: system{n.tree()}}, own: own.Record, groups: maps.Clone(groups)}
		record := change.Change{Path: groupsFile, Old: old}
		for _, d := range documents {
			starts, err := n.prepareRepair(s, d, d.Digest != "" && d.Digest == groups[d.Group].Digest)
			if err != nil {
				return nil, nil, err
			}
			record.Readers = append(record.Readers, starts...)
			if removeFirst {
				s.put(GroupDocument{Group: d.Group}, new(config.Config), &report)
			}
		}
		for i, d := range documents {
			s.put(d, configs[i], &report)
		}
		if !report.Failed() {
			n.logf("%s", &report)
			text, err := json.Marshal(s.groups)
			record.New = change.NewFile(0o600, string(text))
			return s, append(s.Net(), record), err
		}
	}
	return nil, nil, refusal(&report)
}
