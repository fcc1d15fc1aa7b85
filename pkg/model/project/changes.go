package project

import "fmt"

// ChangedKeys returns the sorted keys in which the Definitions of two services differ.
func ChangedKeys(old, now Service) []string {
	return changedKeys(old.Definition.keys, now.Definition.keys)
}

// ChangedVariables returns the sorted names in which the environments of two services differ.
func ChangedVariables(old, now Service) []string {
	return changedKeys(get[object](old, "environment"), get[object](now, "environment"))
}

// ChangedResources returns KIND.KEY for each network, volume, config and secret in which two services differ.
func ChangedResources(old, now Service) (names []string) {
	for _, kind := range []string{"networks", "volumes", "configs", "secrets"} {
		for _, key := range changedKeys(old.Resources.kinds[kind], now.Resources.kinds[kind]) {
			names = append(names, kind+"."+key)
		}
	}
	return names
}

// ChangedFiles returns the sorted paths that are in only one of two lists, or have another mode or content.
func ChangedFiles(old, now []File) []string {
	byPath := func(files []File) object {
		contents := object{}
		for _, f := range files {
			contents[f.Path] = fmt.Appendf(nil, "%v %s", f.Mode, f.Data)
		}
		return contents
	}
	return changedKeys(byPath(old), byPath(now))
}
