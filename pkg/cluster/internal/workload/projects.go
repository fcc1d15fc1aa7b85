package workload

import (
	"encoding/json"
	"os"
	"slices"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// undoFile exists while a config is on trial, which creates and removes containers.
const undoFile = "/var/lib/corebox/config/undo.json"

// missing returns the services of the node's Compose groups, as GROUP/SERVICE, for which two looks
// in a row have found no container that has started.
func (w *Watch) missing(containers []container.InspectResponse) (names []string) {
	before := w.absent
	w.absent = map[string]bool{}
	if _, err := os.Stat(w.Root.Path(undoFile)); err == nil {
		return nil
	}
	for _, l := range project.Locals(string(w.Root)) {
		assignment, _ := l.Assignment() // the next turn reports a file that is damaged
		for _, assigned := range assignment.Services {
			present := slices.ContainsFunc(containers, func(c container.InspectResponse) bool {
				begun := c.State.Status != container.StateCreated || c.State.Error != ""
				return begun && c.Config.Labels[project.GroupLabel] == l.Group && c.Config.Labels[serviceLabel] == assigned.Name
			})
			if present || !mustRun(l, assigned) {
				continue
			}
			name := l.Group + "/" + assigned.Name
			w.absent[name] = true
			if before[name] {
				names = append(names, name)
			}
		}
	}
	return names
}

func mustRun(l project.Local, assigned project.Assigned) bool {
	s, err := l.Service(assigned.Part)
	if err != nil {
		return true
	}
	var deploy struct{ Replicas json.Number }
	_ = json.Unmarshal(s.Definition["deploy"], &deploy) // most services have none
	scaledDown := deploy.Replicas == "0" || string(s.Definition["scale"]) == "0"
	return !s.Once && !s.Completes && s.Lock == nil && !scaledDown
}
