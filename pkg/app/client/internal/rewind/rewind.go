// Package rewind decides which services go back to an earlier definition together with restored data. It has no I/O.
// It runs on the workstation, where package facts calls it. See docs/adr/0153-restores.md.
package rewind

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Service is a service's entry and definition in a revision.
type Service struct {
	Entry project.Entry // its DefinitionID is empty if the definition is yet to be stored
	project.Service
}

// Services are in order: each comes after the services that it depends on.
type Services []Service

// Find returns a service by its name.
func (all Services) Find(name string) (Service, bool) {
	return lists.Find(all, func(s Service) bool { return s.Name == name })
}

// RunsLike reports whether two definitions make the same containers.
func (s Service) RunsLike(other Service) bool {
	return s.Summary() == other.Summary() && s.ImageDigest() == other.ImageDigest() && slices.Equal(s.Entry.After, other.Entry.After)
}

// WithCodeOf returns the service with the image and the command of another.
func (s Service) WithCodeOf(other Service) Service {
	s.Service = s.Service.WithImageOf(other.Service).WithCommandOf(other.Service)
	return s
}

// WithImageOf returns the service with the image of another.
func (s Service) WithImageOf(other Service) Service {
	s.Service = s.Service.WithImageOf(other.Service)
	return s
}

// A Request has a project as it is, and as it was when some data was written.
type Request struct {
	Now, Then Services
	Restored  []string
	IsWhole   bool     // all that has backups is restored
	Downgrade []string // the services that go back although their data does not
}

// Merge returns the services that are to run on the restored data. Each keeps its placement and its backups.
func (r Request) Merge() (merged Services, err error) {
	chosen := map[string]Service{}
	both := slices.Concat(r.Now, r.Then)
	for _, s := range both {
		now, exists := r.Now.Find(s.Name)
		then, existed := r.Then.Find(s.Name)
		goesBack, err := r.goesBack(s.Name)
		switch {
		case err != nil:
			return nil, err
		case exists && (!goesBack || existed && now.RunsLike(then)):
			chosen[s.Name] = now
		case existed && goesBack:
			chosen[s.Name] = inPlaceOf(then, now)
		}
	}
	seen := map[string]bool{}
	var add func(name string)
	add = func(name string) {
		if seen[name] {
			return
		}
		seen[name] = true
		s, isChosen := chosen[name]
		if !isChosen { // but needed
			s, _ = both.Find(name)
			now, _ := r.Now.Find(name)
			s = inPlaceOf(s, now)
		}
		for _, other := range s.Entry.After {
			add(other)
		}
		if s.Name != "" {
			merged = append(merged, s)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(chosen)) { // as the reader does
		add(name)
	}
	return merged, nil
}

// inPlaceOf takes the zero value for a service that has gone.
func inPlaceOf(then, now Service) Service {
	then.Service, then.Entry.DefinitionID = then.WithBackupOf(now.Service), ""
	if now.Name != "" {
		then.Entry.Constraints = now.Entry.Constraints
	}
	return then
}

func (r Request) goesBack(name string) (bool, error) {
	now, exists := r.Now.Find(name)
	then, existed := r.Then.Find(name)
	used := r.usedBy(name)
	isDirect := slices.ContainsFunc(used, r.isRestored)
	switch {
	case r.isRestored(name):
		return existed, nil
	case slices.Contains(r.Downgrade, name):
		return true, nil
	case !r.keepsData(name):
		return r.reaches(name, r.isRestored) || r.IsWhole && !r.reaches(name, r.keepsData), nil
	case !isDirect, !exists, !existed:
		return false, nil
	case now.ImageDigest() == then.ImageDigest():
		return true, nil
	}
	const format = "service %s has got another image since the snapshot, and could migrate the restored data again; restore its own data too, " +
		"start its earlier image on that data with --downgrade %[1]s, or keep all definitions with --data-only"
	return false, fmt.Errorf(format, name)
}

func (r Request) isRestored(name string) bool { return slices.Contains(r.Restored, name) }

// keepsData reports whether a service writes to data that is not restored.
func (r Request) keepsData(name string) bool {
	s, _ := slices.Concat(r.Now, r.Then).Find(name)
	return !s.Once && slices.ContainsFunc(s.WrittenData(), func(data string) bool {
		return !slices.ContainsFunc(r.Now, func(other Service) bool { return r.isRestored(other.Name) && slices.Contains(other.SavedData(), data) })
	})
}

// usedBy returns the services that a service depends on, or whose data it mounts, in either revision.
func (r Request) usedBy(name string) (names []string) {
	for _, all := range []Services{r.Now, r.Then} {
		s, _ := all.Find(name)
		names = slices.Concat(names, s.Entry.After, slices.Collect(maps.Keys(s.Beside)))
		for _, other := range all {
			other.Data = other.SavedData()
			if s.SharedWith(other.Service) != "" {
				names = append(names, other.Name)
			}
		}
	}
	return names
}

// reaches reports whether a service uses one that matches, also through others.
func (r Request) reaches(name string, matches func(string) bool) bool {
	reached := []string{name}
	for i := 0; i < len(reached); i++ {
		reached = lists.AppendNew(reached, r.usedBy(reached[i])...)
	}
	return slices.ContainsFunc(reached, matches)
}

// Changes completes the sentence "service NAME ..." for each one that Merge has changed, or has left although it was different.
func (r Request) Changes(merged Services) map[string]string {
	changes := map[string]string{}
	for _, s := range slices.Concat(r.Now, merged) {
		now, exists := r.Now.Find(s.Name)
		then, existed := r.Then.Find(s.Name)
		switch next, stays := merged.Find(s.Name); {
		case !stays:
			changes[s.Name] = "is removed, because it came later"
		case !exists:
			changes[s.Name] = "comes back"
		case next.ImageDigest() != now.ImageDigest():
			changes[s.Name] = fmt.Sprintf("goes back to the image %s (%.12s)", next.Images[0].Name, next.ImageDigest())
		case !next.RunsLike(now):
			changes[s.Name] = "goes back to its definition of then"
		case !existed || !now.RunsLike(then):
			changes[s.Name] = "keeps its present definition"
		}
	}
	return changes
}
