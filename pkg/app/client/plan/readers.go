package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// risksOfReaders names the files of a service that every user can read in only one of the two states.
func risksOfReaders(f Facts) (all []Risk) {
	for _, wanted := range f.Wanted.Services {
		now, _ := f.Now.Find(wanted.Name)
		before, after := now.ReadableByAll(), wanted.ReadableByAll()
		names := map[Kind][]string{}
		for _, name := range slices.Sorted(maps.Keys(after)) {
			wasReadable, existed := before[name]
			kind := FilesOpened
			if wasReadable {
				kind = FilesClosed
			}
			if existed && wasReadable != after[name] {
				names[kind] = append(names[kind], describeFile(name))
			}
		}
		for _, kind := range slices.Sorted(maps.Keys(names)) {
			const most = 20 // because a umask makes thousands of files alike
			list := project.Redact(series.Brief(names[kind], most, ", "), project.HiddenOf("", now.Service, wanted.Service))
			all = append(all, Risk{Kind: kind, Service: wanted.Name, Object: list})
		}
	}
	return all
}

// describeFile takes the path of a project.File.
func describeFile(name string) string {
	for dir, prefix := range map[string]string{"project": ".", "parent1": "..", "secrets/": "the secret ", "configs/": "the config "} {
		if rest, isBelow := strings.CutPrefix(name, dir); isBelow {
			return prefix + rest
		}
	}
	return name
}
