package placement

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Warnings comes after Place. It says what an operator may not expect of the revision.
func (p Request) Warnings() (all []string) {
	for i, s := range p.Services {
		texts := slices.Concat(p.warnOfImage(s), p.warnOfTie(i), p.warnOfDetours(s))
		if splits := p.splits(i); len(splits) > 0 {
			texts = append(texts, splits[0].String())
		}
		for _, text := range texts {
			all = append(all, "service "+s.Name+" "+text)
		}
	}
	return all
}

// warnOfImage is for a change that the file does not show.
func (p Request) warnOfImage(s project.Service) []string {
	old := p.earlier(s.Name)
	if s.Once || p.GoesBack || s.SharedWith(old.Service) == "" || s.ImageDigest() == old.ImageDigest() {
		return nil
	}
	image := s.Images[0]
	if isBuilt := len(image.Blobs) > 0; isBuilt || image.Name != old.Images[0].Name {
		return nil
	}
	return []string{fmt.Sprintf("has data and gets a new image, because the tag %s has moved from %.12s to %.12s; 'pull_policy: missing' keeps the old one",
		image.Name, old.ImageDigest(), s.ImageDigest())}
}

func (p Request) warnOfTie(i int) []string {
	s, e := p.Services[i], p.Entries[i]
	matchesMore := slices.ContainsFunc(p.Nodes, func(n registry.Node) bool {
		return asDataNode(n) != e.DataNode && p.Selector.Matches(n.Labels) && e.Constraints.Matches(n.Labels)
	})
	isNewlyTied := e.DataNode != project.DataNode{} && e.DataNode != p.earlier(s.Name).DataNode
	if len(s.Data) > 0 || s.Once || !isNewlyTied || !matchesMore {
		return nil
	}
	return []string{fmt.Sprintf("runs only on %s, because it needs data or a service that only that node has", e.DataNode.Node)}
}

func (p Request) warnOfDetours(s project.Service) (texts []string) {
	for _, d := range s.Detours() {
		isOwn := slices.Contains(s.Claims, project.PrivateClaim(d.To, d.Protocol))
		if isOwn && !slices.Contains(p.earlier(s.Name).Detours(), d) {
			texts = append(texts, fmt.Sprintf("has the private port %d, as another group does, so the node opens it as %d; the group's services still connect to %[1]d, and a firewall needs 'allow %[3]s %[2]d from nodes containers'", d.From, d.To, d.Protocol))
		}
	}
	return texts
}
