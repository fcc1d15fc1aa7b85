package runs

import "slices"

// Has reports whether the backup is in a repository, and has a place. For a record of release 0.5.0, which does not
// say, it goes by the places that the service declares.
func (s Saved) Has(repository, name string, declared []string) bool {
	if len(s.Data) == 0 && s.Repository == 0 {
		return slices.Contains(declared, name) && !slices.Contains(s.LeftOut, name)
	}
	return slices.Contains(s.Data, DataID(name, repository)) && !slices.Contains(s.LeftOut, name)
}

// IsIn reports whether the backup is in a repository. A record of an earlier release tells that only by the declared places.
func (s Saved) IsIn(repository string, declared []string) bool {
	if s.Repository != 0 {
		return s.Repository == DataID("", repository)
	}
	return len(s.Data) == 0 || slices.ContainsFunc(declared, func(name string) bool { return slices.Contains(s.Data, DataID(name, repository)) })
}
