package deployed

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The prefixes of a service's files. The second has anonymous volumes, and may be the only one.
const placesPrefix, volumesPrefix = "places.", "volumes."

// servicesOf returns the part of each service, or "" if it is not assigned to the node.
func servicesOf(l projectdir.Local, a project.Assignment) map[string]string {
	parts := map[string]string{}
	entries, _ := os.ReadDir(l.Path()) // the files of the assigned ones report it
	for _, entry := range entries {
		for _, prefix := range []string{placesPrefix, volumesPrefix} {
			if name, is := strings.CutPrefix(entry.Name(), prefix); is {
				parts[name] = ""
			}
		}
	}
	for _, s := range a.Services {
		parts[s.Name] = s.DefinitionID
	}
	return parts
}

func recordedVolumes(l projectdir.Local, service string) (names []string, err error) {
	type place struct{ Volume, Source string }
	record, err := readJSON[struct{ Places []place }](l.Path(placesPrefix + service))
	for _, p := range record.Places {
		names = append(names, p.Volume)
		if dir, _, isInVolume := strings.Cut(p.Source+"/", "/_data/"); isInVolume { // as a bind mount can be
			names = append(names, path.Base(dir))
		}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return names, err
	}
	replicas, err := readJSON[map[string][]struct{ Source string }](l.Path(volumesPrefix + service))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, mounts := range replicas {
		for _, m := range mounts {
			names = append(names, m.Source)
		}
	}
	return names, err
}

func readJSON[T any](file string) (value T, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return value, err
	}
	if err := json.Unmarshal(text, &value); err != nil {
		return value, fmt.Errorf("cannot read %s: %w", file, err)
	}
	return value, nil
}

func declaredVolumes(l projectdir.Local, part string) (names []string, err error) {
	if part == "" {
		return nil, nil
	}
	s, err := l.Service(part)
	if err != nil {
		return nil, fmt.Errorf("cannot read the service's definition: %w", err)
	}
	return s.VolumeNames()
}
