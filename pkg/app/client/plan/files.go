package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the files that a service would lack, because the directory that it is read from lacks them.

func risksOfFiles(f Facts) (all []Risk) {
	if len(f.LostNodeFiles) > 0 {
		all = append(all, Risk{Kind: FilesLost, Object: someFiles(f.LostNodeFiles)})
	}
	for _, wanted := range f.Wanted.Services {
		last, _ := f.last().Find(wanted.Name)
		hide := func(text string) string {
			return project.Redact(text, project.HiddenOf("", last.Service, wanted.Service))
		}
		if lost := lostFiles(f, last, wanted); len(lost) > 0 {
			all = append(all, Risk{Kind: FilesLost, Service: wanted.Name, Object: hide(someFiles(lost))})
		}
		if f.Old != nil { // the reader has compared the mounts with those on that host
			continue
		}
		mayBeEmpty := slices.Concat(last.MissingSources(f.last().definitions()), last.Data, committedDirs(f, last))
		for _, source := range without(wanted.MissingSources(f.Wanted.definitions()), mayBeEmpty) {
			all = append(all, Risk{Kind: SourceMissing, Service: wanted.Name, Object: hide(source)})
		}
	}
	return all
}

// committedDirs names the directories that a service has from a commit. Git drops a directory with its last file.
func committedDirs(f Facts, last Service) (names []string) {
	for _, file := range last.Files {
		if file.Mode.IsDir() && f.Committed[file.Path] {
			names = append(names, describeFile(file.Path))
		}
	}
	return names
}

// lostFiles names the mounted files that a commit takes from a service, and that no commit has had. A file whose content
// the service still gets has only moved.
func lostFiles(f Facts, last, wanted Service) (names []string) {
	if f.Committed == nil {
		return nil
	}
	paths, contents := map[string]bool{}, map[string]bool{}
	maps.Copy(paths, f.Committed)
	for _, file := range wanted.Sums() {
		paths[file.Path], contents[string(file.Data)] = true, true
	}
	hasSource := func(data string) bool {
		return slices.ContainsFunc(wanted.Files, func(f project.File) bool { return describeFile(f.Path) == data })
	}
	leftToNode := slices.DeleteFunc(slices.Clone(wanted.Data), hasSource)
	for _, file := range last.Sums() {
		name := describeFile(file.Path)
		isNamedInProject := strings.HasPrefix(file.Path, "secrets/") || strings.HasPrefix(file.Path, "seccomp/") // the reader misses none of those
		isLeftToNode := slices.ContainsFunc(leftToNode, func(data string) bool { return strings.HasPrefix(name+"/", data+"/") })
		stays := paths[file.Path] || contents[string(file.Data)] || isLeftToNode
		if !file.Mode.IsDir() && !isNamedInProject && !stays {
			names = append(names, name)
		}
	}
	return names
}

func someFiles(names []string) string {
	const most = 5
	return series.Brief(slices.Sorted(slices.Values(names)), most, ", ")
}
