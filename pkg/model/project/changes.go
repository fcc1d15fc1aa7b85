package project

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
)

// RunsLike reports whether two definitions run the same program with the same inputs: image, command, hooks, variables,
// mounts and files. A change of any of those can migrate data. A change of ports, labels, limits or checks cannot.
// It needs whole services, not their outlines.
func (s Service) RunsLike(other Service) bool {
	inputs := []string{
		"command", "configs", "entrypoint", "environment", "post_start", "pre_start", "pre_stop", "secrets", "user", "volumes",
		"volumes_from", "working_dir",
	}
	isInput := func(key string) bool { return slices.Contains(inputs, key) }
	if s.ImageDigest() != other.ImageDigest() || slices.ContainsFunc(changedKeys(s.Definition, other.Definition), isInput) {
		return false
	}
	hasSameSecrets := maps.Equal(s.Variables, other.Variables) && maps.Equal(s.Secrets, other.Secrets)
	hasSameConfigs := len(changedKeys(s.Resources["configs"], other.Resources["configs"])) == 0
	return hasSameSecrets && hasSameConfigs && len(ChangedFiles(s.Sums(), other.Sums())) == 0
}

// ChangedKeys returns the sorted keys in which the Definitions of two services differ, and then the names of the Settings that do.
func ChangedKeys(old, now Service) []string {
	keys, before, after := changedKeys(old.Definition, now.Definition), old.Stored(), now.Stored()
	for _, row := range settingsTable {
		if !bytes.Equal(before[row.StoredKey()], after[row.StoredKey()]) {
			keys = append(keys, row.Name)
		}
	}
	return keys
}

// ChangedVariables returns the sorted names in which the environments of two services differ.
func ChangedVariables(old, now Service) []string {
	return changedKeys(get[object](old, "environment"), get[object](now, "environment"))
}

// ChangedResources returns KIND.KEY for each network, volume, config and secret in which two services differ.
func ChangedResources(old, now Service) (names []string) {
	for _, kind := range []string{"networks", "volumes", "configs", "secrets"} {
		for _, key := range changedKeys(old.Resources[kind], now.Resources[kind]) {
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
