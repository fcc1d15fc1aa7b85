package oldsite

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Uncopied returns a mount for each place that gets no copy, and so would keep what a rehearsal has written. It returns only the
// application's own: no external volume, no path of the node, and no directory with files of the project.
func (m Match) Uncopied(application string, services []project.Service) (mounts []transfer.Mount) {
	var places []string
	for _, s := range services {
		targets := s.WritableTargets()
		for _, image := range s.Images[:min(1, len(s.Images))] {
			targets = append(targets, image.Volumes...)
		}
		for _, target := range targets {
			place := s.DataAt(path.Clean(target))
			isLeft := slices.Contains(s.WrittenData(), place) && !m.Brings(place) && !slices.Contains(places, place)
			if isLeft && isOwnPlace(application, s, place) && !s.PerNode {
				places = append(places, place)
				mounts = append(mounts, transfer.Mount{Service: s.Name, Target: path.Clean(target), Name: place, StartsEmpty: true})
			}
		}
	}
	return mounts
}

func isOwnPlace(application string, s project.Service, place string) bool {
	switch {
	case project.IsAnonymousVolume(place):
		return s.Scale() == 1 && !s.Once && s.Tasks().Job == nil // otherwise each container has its own
	case isVolume(place):
		return slices.ContainsFunc(s.Volumes(), func(v project.Resource) bool {
			isPlain := !v.External && len(v.Options) == 0
			return isPlain && place == "the volume "+v.Name && strings.HasPrefix(v.Name, application+"_")
		})
	}
	return strings.HasPrefix(place, "./") && !s.ShipsInto(place) && s.SumOf(place) == nil
}
