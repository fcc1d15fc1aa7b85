package project

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Resource is a network or a volume of a project.
type Resource struct {
	Name     string            `json:"name"`
	External bool              `json:"external,omitempty"`
	Options  map[string]string `json:"driver_opts,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// BoundPath returns the directory of a volume that is a bind mount, or "".
func (r Resource) BoundPath() string {
	if !strings.Contains(r.Options["o"], "bind") {
		return ""
	}
	return path.Clean(r.Options["device"])
}

// IsMountedOnUse reports whether the node has a volume's files only while a container runs, as with NFS.
func (r Resource) IsMountedOnUse() bool { return r.Options["device"] != "" && r.BoundPath() == "" }

// IsInMemory reports whether a volume is a tmpfs.
func (r Resource) IsInMemory() bool { return r.Options["type"] == "tmpfs" }

// Volume returns a volume by its key in the Compose file.
func (s Service) Volume(key string) Resource {
	return field[Resource](s.Resources["volumes"], key)
}

// Volumes returns the volumes in the service's Resources, sorted by key.
func (s Service) Volumes() []Resource {
	return lists.Map(slices.Sorted(maps.Keys(s.Resources["volumes"])), s.Volume)
}

// VolumeNames fails for a volume that it cannot read, so that a guard misses none.
func (s Service) VolumeNames() (names []string, err error) {
	for key, text := range s.Resources["volumes"] {
		var v struct{ Name string }
		if err := json.Unmarshal(text, &v); err != nil {
			return nil, fmt.Errorf("cannot read the definition of volume %s: %w", key, err)
		}
		names = append(names, v.Name)
	}
	return names, nil
}

// WithVolume adds a volume to the service's Resources, unless they have its key.
func (s Service) WithVolume(key string, volume Resource) Service {
	volumes := object{key: encode(volume)}
	maps.Copy(volumes, s.Resources["volumes"])
	kinds := map[string]object{}
	maps.Copy(kinds, s.Resources)
	kinds["volumes"] = volumes
	s.Resources = kinds
	return s
}

// A VolumeEntry is an item of a Definition's volumes.
type VolumeEntry struct {
	Type     string `json:"type"`
	Source   string `json:"source,omitempty"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitempty"`
	Volume   struct {
		Subpath string `json:"subpath,omitempty"`
	} `json:"volume,omitzero"`
	Bind struct {
		CreateHostPath         *bool `json:"create_host_path"`
		Propagation, Recursive string
	} `json:"bind,omitzero"`

	stored string // the JSON that it was read from, with the keys that have no field
}

// VolumeEntries returns the service's volumes and bind mounts, as the Compose file has them.
func (s Service) VolumeEntries() (entries []VolumeEntry) {
	for _, text := range get[[]json.RawMessage](s, "volumes") {
		entry := decode[VolumeEntry](text)
		entry.stored = string(text)
		entries = append(entries, entry)
	}
	return entries
}

// WithVolumeEntries replaces them all. An entry from VolumeEntries keeps each key whose field has not been changed.
func (s Service) WithVolumeEntries(entries []VolumeEntry) Service {
	items := append([]object{}, lists.Map(entries, VolumeEntry.keys)...)
	return s.with("volumes", encode(items))
}

func (e VolumeEntry) keys() object {
	now := decode[object](encode(e))
	keys := decode[object]([]byte(e.stored))
	if keys == nil {
		return now
	}
	old := decode[object](encode(decode[VolumeEntry]([]byte(e.stored))))
	for _, key := range changedKeys(old, now) {
		delete(keys, key)
		if value, isGiven := now[key]; isGiven {
			keys[key] = value
		}
	}
	return keys
}

// CreatesSource reports whether Compose lets the engine make a missing source.
func (e VolumeEntry) CreatesSource() bool {
	mayCreate := e.Bind.CreateHostPath == nil || *e.Bind.CreateHostPath
	return mayCreate && e.Bind.Propagation == "" && e.Bind.Recursive == ""
}

// WithMount returns a service that has an entry in the place of whatever it mounts at the entry's target, which is clean.
func (s Service) WithMount(entry VolumeEntry) Service {
	others := slices.DeleteFunc(s.VolumeEntries(), func(e VolumeEntry) bool { return path.Clean(e.Target) == entry.Target })
	s = s.WithVolumeEntries(append(others, entry))
	if tmpfs := s.Tmpfs(); tmpfs != nil {
		isReplaced := func(item string) bool { return strings.HasPrefix(item+":", entry.Target+":") }
		s = s.with("tmpfs", encode(slices.DeleteFunc(tmpfs, isReplaced)))
	}
	return s
}

// Tmpfs returns the items of tmpfs, as TARGET[:OPTIONS].
func (s Service) Tmpfs() []string { return get[[]string](s, "tmpfs") }

// VolumesFrom returns the items of volumes_from, as [container:]NAME[:MODE].
func (s Service) VolumesFrom() []string { return get[[]string](s, "volumes_from") }

// BorrowsVolumes reports whether the service has volumes_from.
func (s Service) BorrowsVolumes() bool { return s.has("volumes_from") }
