package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A survey is what a node has of a group, beside the services that it is to run.
type survey struct {
	Node
	local    project.Local
	document string
	restores bool // it is for no trial, so nobody can be asked
	services []service
	found    condition.Facts
	records  map[string]record // by service
}

// recordPrefix begins the name of a service's record.
const recordPrefix = "places."

// A record says where a service keeps its data. Its containers say the same, but a prune or a
// relabelling removes those.
type record struct {
	Repository string   `json:"repository"` // of its image
	Places     []place  `json:"places"`
	Targets    []string `json:"targets"` // of all its mounts
	// Writable are the paths below project.FilesDir that it could write to, in any revision.
	Writable []string `json:"writable"`
	// ArrivedFor is the revision for which a move or a restore has brought its data, until it has started.
	ArrivedFor int `json:"arrivedFor,omitempty"`
	// Succeeds is the service whose data was given up for this one.
	Succeeds string `json:"succeeds,omitempty"`
	// SettledIn is the first document that has started other services since this one left. A successor
	// comes no later: a turn that only stops services may be followed by another revision.
	SettledIn string `json:"settledIn,omitempty"`
	// Deleted are the volumes of Places that were once missing.
	Deleted []string `json:"deleted,omitempty"`
}

// A place is a mount that a container could write to.
type place struct {
	Target   string `json:"target"`
	Source   string `json:"source"` // on the node
	Volume   string `json:"volume,omitempty"`
	Subpath  string `json:"subpath,omitempty"`
	ReadOnly bool   `json:"readOnly,omitempty"` // by now
}

func (p place) location() string {
	if p.Volume != "" {
		return volumeLocation(p.Volume, p.Subpath)
	}
	return p.dir()
}

func (p place) dir() string { return bindLocation(path.Join(p.Source, p.Subpath)) }

func isGenerated(volume string) bool {
	return len(volume) == 64 && strings.Trim(volume, "0123456789abcdef") == ""
}

func (p place) isAnonymous() bool { return isGenerated(p.Volume) && p.Subpath == "" }

// newSurvey changes nothing.
func (n Node) newSurvey(l project.Local, document string, services []service, facts condition.Facts) (*survey, error) {
	v := &survey{Node: n, local: l, document: document, services: services, found: facts, records: map[string]record{}}
	files, _ := filepath.Glob(l.Path(recordPrefix + "*")) // the pattern is valid
	for _, file := range files {
		var stored record
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if json.Unmarshal(text, &stored) == nil { // otherwise its containers tell
			v.records[strings.TrimPrefix(path.Base(file), recordPrefix)] = stored
		}
	}
	started := map[string][]container.InspectResponse{}
	for _, c := range facts.Containers {
		if hasStarted(c) {
			name := c.Config.Labels[condition.ServiceLabel]
			started[name] = append(started[name], c)
		}
	}
	for name, containers := range started {
		v.records[name] = v.observe(v.records[name], containers)
	}
	return v, nil
}

// survey asks the engine.
func (n Node) survey(ctx context.Context, l project.Local, document string, services []service) (*survey, error) {
	facts, err := n.facts(ctx, l)
	if err != nil {
		return nil, err
	}
	for i, s := range services {
		// The reader cannot always reach an image's config.
		image, err := n.Docker.Client().ImageInspect(ctx, field[string](s.Definition, "image"))
		if err == nil && image.Config != nil {
			services[i].imageID, services[i].declared = image.ID, slices.Sorted(maps.Keys(image.Config.Volumes))
		}
	}
	v, err := n.newSurvey(l, document, services, facts)
	if err != nil {
		return nil, err
	}
	v.findDeleted(ctx)
	return v, nil
}

func hasStarted(c container.InspectResponse) bool { return c.State.Status != container.StateCreated }

func (v *survey) containersOf(service string) []container.InspectResponse {
	return slices.DeleteFunc(slices.Clone(v.found.Containers), func(c container.InspectResponse) bool {
		return c.Config.Labels[condition.ServiceLabel] != service
	})
}

// observe returns the record of a service that has these containers.
func (v *survey) observe(before record, containers []container.InspectResponse) record {
	now := record{Writable: slices.Clone(before.Writable), Succeeds: before.Succeeds}
	for _, c := range containers {
		now.Repository = repositoryOf(c.Config.Image)
		now.Targets = slices.AppendSeq(now.Targets, maps.Keys(c.HostConfig.Tmpfs))
		for _, m := range c.HostConfig.Mounts {
			now.Targets = append(now.Targets, path.Clean(m.Target))
		}
		for _, m := range c.Mounts {
			p := placeOf(c, m)
			now.Targets = append(now.Targets, p.Target)
			wasWritable := slices.ContainsFunc(before.Places, func(old place) bool { return old.location() == p.location() })
			if !holdsData(m) || p.ReadOnly && !wasWritable || slices.Contains(now.Places, p) {
				continue
			}
			now.Places = append(now.Places, p)
			if name, isShipped := v.shipped(p); isShipped {
				now.Writable = append(now.Writable, name)
			}
		}
	}
	slices.SortFunc(now.Places, func(a, b place) int { return strings.Compare(a.Target+" "+a.Source, b.Target+" "+b.Source) })
	now.Targets = slices.Compact(slices.Sorted(slices.Values(now.Targets)))
	now.Writable = slices.Compact(slices.Sorted(slices.Values(now.Writable)))
	return now
}

func placeOf(c container.InspectResponse, m container.MountPoint) place {
	p := place{Target: path.Clean(m.Destination), Source: m.Source, Volume: m.Name, ReadOnly: !m.RW}
	for _, asked := range c.HostConfig.Mounts {
		if path.Clean(asked.Target) == p.Target && asked.VolumeOptions != nil {
			p.Subpath = asked.VolumeOptions.Subpath
		}
	}
	return p
}

// holdsData leaves out the node's system directories, and an image's VOLUME for logs or temporary files.
func holdsData(m container.MountPoint) bool {
	if m.Type == mount.TypeVolume {
		return !isGenerated(m.Name) || !project.IsScratchPath(path.Clean(m.Destination))
	}
	source := path.Clean(m.Source)
	isShipped := strings.Contains(source, project.DataDir+"/")
	isLocal := strings.HasPrefix(source, "/etc/") || strings.HasPrefix(source, "/usr/local/") // such as /etc/letsencrypt
	info, err := os.Stat(source)
	isLocalDir := isLocal && err == nil && info.IsDir()
	return m.Type == mount.TypeBind && (isShipped || isLocalDir || !project.IsSystemPath(source))
}

// shipped returns the path of a place below project.FilesDir.
func (v *survey) shipped(p place) (name string, is bool) {
	return below(bindLocation(v.local.Path(project.FilesDir)), p.location())
}

func repositoryOf(image string) string {
	image, _, _ = strings.Cut(image, "@")
	name, _, _ := strings.Cut(path.Base(image), ":")
	return path.Join(path.Dir(image), name)
}

// save must come BEFORE a container is removed or replaced, and after one has started.
func (v *survey) save() (err error) {
	for name := range v.records {
		err = errors.Join(err, v.saveRecord(name))
	}
	for _, c := range v.found.Containers {
		err = errors.Join(err, keepVolumes(v.local, c))
	}
	if err != nil {
		return fmt.Errorf("cannot record where the services keep their data: %w", err)
	}
	return nil
}

// record is save, which only a trial depends on: a full disk must not prevent a boot or a revert.
func (v *survey) record(m mode) error {
	err := v.save()
	if err != nil && !m.trial {
		v.warnf(v.local, "%v", err)
		return nil
	}
	return err
}

func (v *survey) saveRecord(name string) error {
	return writeIfChanged(v.local.Path(recordPrefix+name), encode(v.records[name]))
}

// writeIfChanged lets a node with a full disk boot.
func writeIfChanged(name string, text []byte) error {
	if old, _ := os.ReadFile(name); bytes.Equal(old, text) { // it may be missing
		return nil
	}
	return atomicfile.Write(name, text, 0o600)
}

// remember records the containers that a group has now. The next run does that again, so a failure is only logged.
func (n Node) remember(ctx context.Context, l project.Local) {
	v, err := n.survey(context.WithoutCancel(ctx), l, "", nil)
	if err == nil {
		err = v.save()
	}
	if err != nil {
		n.warnf(l, "%v", err)
	}
}
