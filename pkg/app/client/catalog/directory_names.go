package catalog

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A project's name is in the names of its volumes, so under another name it starts without its data. This file keeps a
// project with its group, and finds a new group that may be an old one under another name.

// nameProjects gives each project the name of the group that it has had. A new one gets the name that Compose would give it.
// A name in corebox.yaml replaces both.
func (c *Catalog) nameProjects(ctx context.Context, r DirectoryRequest, l listing) {
	had := map[string]string{} // the groups, by their files
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		applied, isOwned, _ := c.Applied(ctx, name) // readApplied has read it
		isOurs := isOwned && (r.hasHad(name, applied) || applied.Origin == r.Origin) && c.InEffect(name).Digest != ""
		// Several groups may have one file. The one that is listed under its default name counts.
		mayCount := l.entries[name].Name == "" && l.configs[had[applied.File]] == ""
		if isOurs && mayCount {
			had[applied.File] = name
		}
	}
	for _, listed := range slices.Sorted(maps.Keys(l.configs)) {
		path := l.configs[listed]
		if l.faults[listed] != nil || l.entries[listed].Name != "" || c.InEffect(listed).Digest != "" && had[r.fileOf(path)] == "" {
			continue
		}
		name := had[r.fileOf(path)]
		if name == "" {
			name = c.nameOfNew(ctx, r, listed, path)
		}
		switch {
		case name == listed:
		case registry.CheckName(name) != nil:
			l.faults[listed] = fmt.Errorf("%s: the name of the project: %w", path, registry.CheckName(name))
		case l.configs[name] != "":
			l.faults[listed] = fmt.Errorf("both %s and %s are group %s; give one project another name", l.configs[name], path, name)
		default:
			delete(l.configs, listed)
			l.configs[name], l.entries[name] = path, l.entries[listed]
		}
	}
}

// nameOfNew prefers the listed name to the project's own only if a removed group has left data under it.
func (c *Catalog) nameOfNew(ctx context.Context, r DirectoryRequest, listed, path string) string {
	files := composeFilesAt(path)
	if len(files) == 0 {
		return listed
	}
	request := project.LoadRequest{Identify: true, Group: listed, Files: files, Checkout: &project.Checkout{Root: r.Checkout, SOPSKeys: c.SOPSKeys}}
	loaded, _ := AskLoader(ctx, request, io.Discard) // reading the project reports the fault
	own := loaded.Identity
	hasLeftData := c.lastDeployed(listed).Digest != "" && c.InEffect(own.Name).Digest == ""
	if !own.IsNamed || hasLeftData {
		return listed
	}
	return own.Name
}

// composeFilesAt returns nil for a config of another kind.
func composeFilesAt(path string) []string {
	if file := composeFileIn(path); file != "" {
		return append([]string{file}, overrideFileIn(path)...)
	}
	if !slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(path)) {
		return nil
	}
	if d, err := provision.ReadDocument(path, ""); err != nil || !isCompose(d.Text) {
		return nil
	}
	return []string{path}
}

// findFormers notes each new application that looks like one which the directory lacks.
func (c *Catalog) findFormers(ctx context.Context, all *Directory, wanted, deletions []Draft) {
	leaving := slices.Clone(all.Extra)
	for _, d := range deletions {
		leaving = append(leaving, d.Group)
	}
	staying := slices.Clone(all.Foreign)
	if all.request.PruneOnly != nil { // another origin may be the same repository under an earlier URL
		staying = append(staying, slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(all.OfOthers))...)))...)
	}
	for _, d := range wanted {
		if len(d.Services) == 0 || c.lastDeployed(d.Group).Digest != "" || d.Consents.Adopt != "" {
			continue
		}
		next, _ := c.servicesOf(ctx, d.Group, d.Text) // Place has read them
		for _, old := range slices.Concat(leaving, staying) {
			if mayBeRenamed(c.ServicesAt(ctx, old, c.InEffect(old)), next, slices.Contains(leaving, old)) {
				all.Formers[d.Group] = append(all.Formers[d.Group], old)
			}
		}
	}
}

// mayBeRenamed compares an application with a new one. One that the directory has had needs only a service with data of the
// same name or image. One that was deployed by hand needs the same services.
func mayBeRenamed(old, next []project.Service, wasInDirectory bool) bool {
	hasSameImage := func(a, b project.Service) bool {
		return len(a.Images) > 0 && len(b.Images) > 0 && a.Images[0].Name == b.Images[0].Name
	}
	hasTwin := func(s project.Service) bool {
		return slices.ContainsFunc(next, func(other project.Service) bool {
			if wasInDirectory {
				return other.Name == s.Name || hasSameImage(s, other)
			}
			return other.Name == s.Name && hasSameImage(s, other)
		})
	}
	withData := slices.DeleteFunc(slices.Clone(old), func(s project.Service) bool { return !s.MayHaveData() })
	if wasInDirectory {
		return slices.ContainsFunc(withData, hasTwin)
	}
	lacksTwin := func(s project.Service) bool { return !hasTwin(s) }
	return len(withData) > 0 && len(old) == len(next) && !slices.ContainsFunc(old, lacksTwin)
}
