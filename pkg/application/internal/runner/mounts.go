package runner

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/internal/box/hostpath"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// filesPrefix begins the source of a relative bind mount in a definition.
const filesPrefix = "./" + project.FilesDir + "/"

// A volumeEntry is an item of a definition's volumes.
type volumeEntry struct {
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
}

func (s service) volumes() []volumeEntry { return field[[]volumeEntry](s.Definition, "volumes") }

// A resource is a network or a volume of a project.
type resource struct {
	Name     string            `json:"name"`
	External bool              `json:"external,omitempty"`
	Driver   string            `json:"driver,omitempty"`
	Options  map[string]string `json:"driver_opts,omitempty"`
}

func (s service) resource(kind, key string) resource { return field[resource](s.Resources[kind], key) }

// A wantedMount is one that the next container of a service will have.
type wantedMount struct {
	target string
	// location is a path of the node, "volume:NAME/SUBPATH", or another type of mount. It is empty for what
	// the container takes over: an anonymous volume from its predecessor, or a mount by volumes_from.
	location           string
	readOnly, borrowed bool
}

func volumeLocation(name, subpath string) string { return path.Join("volume:"+name, subpath) }

// bindLocation returns one spelling for a path of the node.
func bindLocation(source string) string {
	source = hostpath.Resolve(source)
	resolved, err := filepath.EvalSymlinks(source)
	if err != nil && source != "/" {
		return path.Join(bindLocation(path.Dir(source)), path.Base(source))
	}
	return resolved
}

// mountsOf returns each target once, from the source that the engine prefers.
func (v *survey) mountsOf(s service) (mounts []wantedMount) {
	add := func(m wantedMount) {
		m.target = path.Clean(m.target)
		if !slices.ContainsFunc(mounts, func(other wantedMount) bool { return other.target == m.target }) {
			mounts = append(mounts, m)
		}
	}
	for _, entry := range s.volumes() {
		add(wantedMount{target: entry.Target, location: v.locationOf(s, entry), readOnly: entry.ReadOnly})
	}
	for _, tmpfs := range field[[]string](s.Definition, "tmpfs") {
		target, _, _ := strings.Cut(tmpfs, ":")
		add(wantedMount{target: target, location: types.VolumeTypeTmpfs})
	}
	for _, from := range field[[]string](s.Definition, "volumes_from") {
		for _, target := range v.lentBy(from, s) {
			add(wantedMount{target: target, borrowed: true})
		}
	}
	for _, target := range s.declared {
		add(wantedMount{target: target})
	}
	return mounts
}

// lentBy returns the targets of an item of volumes_from.
func (v *survey) lentBy(from string, to service) (targets []string) {
	if strings.HasPrefix(from, types.ContainerPrefix) { // it is not the group's, so whatever was there may be again
		return v.records[to.Name].Targets
	}
	name, _, _ := strings.Cut(from, ":")
	if at := slices.IndexFunc(v.services, func(s service) bool { return s.Name == name }); at >= 0 {
		for _, m := range v.mountsOf(v.services[at]) {
			targets = append(targets, m.target)
		}
	}
	return targets
}

func (v *survey) locationOf(s service, entry volumeEntry) string {
	relative, isShipped := strings.CutPrefix(entry.Source, filesPrefix)
	switch {
	case entry.Type == types.VolumeTypeVolume && entry.Source == "":
		return ""
	case entry.Type == types.VolumeTypeVolume:
		return volumeLocation(s.resource("volumes", entry.Source).Name, entry.Volume.Subpath)
	case entry.Type != types.VolumeTypeBind:
		return entry.Type
	case isShipped:
		return bindLocation(v.local.Path(project.FilesDir, relative))
	}
	return bindLocation(entry.Source)
}

// below returns the rest of a path that is a directory or is in it.
func below(dir, name string) (rest string, is bool) {
	if name == dir {
		return "", true
	}
	return strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

func isBelow(dir, name string) bool {
	_, is := below(dir, name)
	return is
}
