package provision

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// A GroupDocument is the config of a group. Without a digest it takes the group's config away.
type GroupDocument struct {
	Group  string `json:"group"`
	Digest string `json:"digest,omitempty"`
	Text   []byte `json:"text,omitempty"`
}

type appliedGroup struct {
	Digest string      `json:"digest"`
	Record plan.Record `json:"record"`
}

// appliedGroups is stored in the same transaction as the changes that it describes.
type appliedGroups map[string]appliedGroup

func (g appliedGroups) layers() []plan.Layer {
	return lists.Map(slices.Sorted(maps.Keys(g)), func(name string) plan.Layer { return plan.Layer{Group: name, Record: g[name].Record} })
}

// A stack plans the configs of groups one after the other, and writes nothing.
type stack struct {
	plan.Overlay
	image  plan.Image
	own    plan.Record
	groups appliedGroups

	takenOver, givenBack []string // see plan.Plan

	footprint *plan.Footprint // may be nil
}

func (s *stack) layers() []plan.Layer { return append(s.groups.layers(), plan.Layer{Record: s.own}) }

// put replaces a group's config with c, which for a removal is empty.
func (s *stack) put(d GroupDocument, c *config.Config, report *document.Report) []change.Change {
	previous := s.groups[d.Group].Record
	delete(s.groups, d.Group)
	p := plan.Make(c, plan.Node{
		System: &s.Overlay, Image: s.image, Applied: previous, InService: true,
		Group: d.Group, Others: s.layers(), Footprint: s.footprint,
	}, report)
	s.Add(p.Changes)
	s.takenOver, s.givenBack = append(s.takenOver, p.TakenOver...), append(s.givenBack, p.GivenBack...)
	if d.Digest != "" {
		s.groups[d.Group] = appliedGroup{d.Digest, p.Record}
	}
	return p.Changes
}

// remoteURL returns where the content of a file is downloaded from, or "".
func remoteURL(f types.File) string {
	if url := f.Contents.Source; url != nil && !strings.HasPrefix(strings.ToLower(*url), "data:") {
		return *url
	}
	return ""
}

func refusal(report *document.Report) error {
	lines := lists.Map(report.Errors(), document.Problem.String)
	return fmt.Errorf("cannot apply the config: %s", strings.Join(lines, "; "))
}

// A Model is a new node with no config of its own, for checking group configs on any host.
type Model struct {
	stack
	remote map[string]string // of each file whose content is not known offline, its URL
}

// NewModel returns a model of the image that has these applets.
func NewModel(applets []string) *Model {
	image := plan.Image{Applets: applets}
	if hasZone("Etc/UTC") {
		image.HasZone = hasZone
	}
	return &Model{stack{Overlay: plan.Overlay{System: image}, image: image, groups: appliedGroups{}}, map[string]string{}}
}

// Put replaces a group's config on the model, and returns what that changes. A document
// without text takes the config away.
func (m *Model) Put(group string, d Document, report *document.Report) []change.Change {
	if d.Text == nil {
		return m.put(GroupDocument{Group: group}, new(config.Config), report)
	}
	return m.putConfig(group, config.Load(d.Name, d.Text, config.Options{Files: d.Files}, report), report)
}

func (m *Model) putConfig(group string, c *config.Config, report *document.Report) []change.Change {
	for i, f := range c.Storage.Files {
		if url := remoteURL(f); url != "" {
			if other, known := m.remote[f.Path]; known && other != url && m.groups[group].Digest == "" {
				report.Errorf(c.At("storage.files.%d.path", i), "conflict: another group downloads %s from another URL", f.Path)
			}
			m.remote[f.Path] = url
		}
	}
	return m.put(GroupDocument{Group: group, Digest: "model"}, c, report)
}
