package composefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/standin"
)

// onNode returns how a node's compose.yaml refers to a path below project.FilesDir.
func onNode(name string) string { return "./" + project.FilesDir + "/" + name }

// placeOf returns where a path of this host is below project.FilesDir.
func (r *reader) placeOf(source, written string) (string, error) {
	if rest, hasTilde := strings.CutPrefix(written, "~"); hasTilde {
		return path.Join("home", path.Clean("/"+filepath.ToSlash(rest))), nil
	}
	relative, err := filepath.Rel(r.project.WorkingDir, source)
	if err != nil {
		return "", err
	}
	relative = filepath.ToSlash(relative)
	levels := 0
	for relative == ".." || strings.HasPrefix(relative, "../") {
		levels, relative = levels+1, strings.TrimPrefix(relative[2:], "/")
	}
	if levels > 0 {
		return path.Join(fmt.Sprint("parent", levels), relative), nil
	}
	return path.Join("project", relative), nil
}

// checkPaths refuses the paths in the container that the engine would refuse in a node's turn.
func (d *draft) checkPaths() error {
	if dir := d.config.WorkingDir; dir != "" && !path.IsAbs(dir) {
		return fmt.Errorf("its working_dir %s has to be an absolute path", dir)
	}
	for _, tmpfs := range d.config.Tmpfs {
		target, _, _ := strings.Cut(tmpfs, ":")
		if err := checkTarget("", target); err != nil {
			return err
		}
	}
	return nil
}

func checkTarget(source, target string) error {
	if path.IsAbs(target) && path.Clean(target) != "/" {
		return nil
	}
	written := cmp.Or(source, target)
	if strings.Index(written, ":") == 1 {
		return fmt.Errorf("cannot mount %s: Compose takes one letter before a colon for a drive of Windows; give the volume a longer name", written)
	}
	return fmt.Errorf("cannot mount at %q: the path in the container has to be absolute, and cannot be /", target)
}

// takeMounts packs the sources of relative bind mounts, and notes where the service keeps data.
func (d *draft) takeMounts() error {
	written := d.written.Services[d.Name]
	if err := d.takeVolumes(d.config.Volumes, written.Volumes); err != nil {
		return err
	}
	for i, hook := range d.config.PreStart {
		if err := d.takeVolumes(hook.Volumes, written.PreStart[i].Volumes); err != nil {
			return err
		}
	}
	for i, option := range d.config.SecurityOpt {
		profile, found := strings.CutPrefix(strings.Replace(option, ":", "=", 1), "seccomp=")
		if !found || path.IsAbs(profile) || profile == "unconfined" || profile == "builtin" {
			continue
		}
		name := fmt.Sprintf("seccomp/%s.%d", d.Name, i)
		source := filepath.Join(d.project.WorkingDir, profile)
		d.trail.noteOrigin(name, profile, source)
		if err := d.packFile(source, name, 0o644); err != nil {
			return err
		}
		d.config.SecurityOpt[i] = "seccomp=" + onNode(name)
	}
	return nil
}

func (d *draft) takeVolumes(mounts, written []types.ServiceVolumeConfig) error {
	for i := range mounts {
		m := &mounts[i]
		source := m.Source
		if at := slices.IndexFunc(written, func(w types.ServiceVolumeConfig) bool { return path.Clean(w.Target) == path.Clean(m.Target) }); at >= 0 {
			source = written[at].Source
		}
		if err := checkTarget(source, m.Target); err != nil {
			return err
		}
		var err error
		switch {
		case m.Type == types.VolumeTypeVolume && m.Source == "":
			d.keepsData(project.AnonymousVolume(d.Name, m.Target))
		case m.Type == types.VolumeTypeVolume:
			err = d.takeVolume(m.Source)
		case m.Type != types.VolumeTypeBind:
		case filepath.VolumeName(source) != "" && !path.IsAbs(source): // Windows takes //var/run for a network share
			err = fmt.Errorf("%s is a path of Windows, which no node has; write it relative to the project, or use an absolute path of the node", source)
		case !path.IsAbs(source):
			err = d.takeRelative(m, source)
		case !m.ReadOnly && !project.IsSystemPath(path.Clean(m.Source)):
			d.keepsData(path.Clean(m.Source))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dataOfImage returns the anonymous volumes that a service gets only because its image declares them.
func dataOfImage(c types.ServiceConfig, declared []string) (data []string) {
	mounted := lists.Map(c.Volumes, func(m types.ServiceVolumeConfig) string { return path.Clean(m.Target) })
	for _, tmpfs := range c.Tmpfs {
		target, _, _ := strings.Cut(tmpfs, ":")
		mounted = append(mounted, path.Clean(target))
	}
	for _, target := range declared {
		if !slices.Contains(mounted, path.Clean(target)) && !project.IsScratchPath(path.Clean(target)) {
			data = append(data, project.AnonymousVolume(c.Name, target))
		}
	}
	return data
}

func (d *draft) keepsData(where string) {
	d.Data = lists.AppendNew(d.Data, where)
}

func (d *draft) takeVolume(key string) error {
	volume := d.alone.Volumes[key]
	device := d.written.Volumes[key].DriverOpts["device"]
	isRelative := strings.HasPrefix(device, ".") || strings.HasPrefix(device, "~")
	if isRelative && strings.Contains(volume.DriverOpts["o"], "bind") {
		return fmt.Errorf("the volume %s is the directory %s of this host; use an absolute path of the node, or a bind mount", key, device)
	}
	if volume.DriverOpts["type"] != "tmpfs" {
		d.keepsData("the volume " + volume.Name)
	}
	return nil
}

func (d *draft) takeRelative(m *types.ServiceVolumeConfig, written string) error {
	if err := d.confine(m.Source); err != nil {
		return fmt.Errorf("cannot mount %s: %w", written, err)
	}
	name, err := d.placeOf(m.Source, written)
	if err != nil {
		return err
	}
	source := m.Source
	m.Source = onNode(name)
	info, err := os.Stat(source)
	oldPath := d.request.Old[d.Name].Paths[path.Clean(m.Target)] // what the service's old container mounts there, or ""
	switch {
	case errors.Is(err, fs.ErrNotExist) && m.ReadOnly && slices.Contains(d.request.Old[d.Name].Written, path.Clean(m.Target)):
		return nil // it comes with the data of its writer
	case errors.Is(err, fs.ErrNotExist) && oldPath != "" && m.ReadOnly:
		return fmt.Errorf("%s does not exist here, and only what a service writes to is moved; copy %s from %s into the project", written, oldPath, d.request.Old[d.Name].Host)
	case errors.Is(err, fs.ErrNotExist) && oldPath != "":
		d.keepsData(cmp.Or(relativeName(name), written))
		return nil
	case errors.Is(err, fs.ErrNotExist) && m.Bind != nil && !bool(m.Bind.CreateHostPath):
		return fmt.Errorf("cannot mount %s: it does not exist", written)
	case errors.Is(err, fs.ErrNotExist): // the node makes an empty directory, as one host would
		if project.NeedsSource(name, m.ReadOnly) {
			d.warnf("service %s: %s does not exist, so it becomes an empty directory on the node, unless that has it already", d.Name, written)
		}
		if !m.ReadOnly {
			d.keepsData(cmp.Or(relativeName(name), written))
		}
		return nil
	case err != nil:
		return fmt.Errorf("cannot mount %s: %w", written, err)
	case strings.HasPrefix(written, "~") && !isEmptyDir(source):
		return fmt.Errorf("%s is in your home directory, which does not travel to the nodes; move it into the project, or use an absolute path of the node", written)
	}
	isEmptyFile := info.Mode().IsRegular() && info.Size() == 0 // such as Traefik's acme.json
	isData := !m.ReadOnly && (info.IsDir() || isEmptyFile || project.IsDatabaseFile(name))
	d.isShared = info.IsDir() && d.mayHaveOtherGroups(source)
	defer func() { d.isShared = false }()
	if err := d.pack(source, name, info, isData); err != nil && isData && !errors.Is(err, standin.ErrPointer) {
		const format = "cannot send %s to the nodes: %w; if it is a copy of data that another host has, take it out of the project, and move that data in with --adopt ssh://HOST"
		return fmt.Errorf(format, written, err)
	} else if err != nil {
		return fmt.Errorf("cannot send %s to the nodes: %w", written, err)
	}
	if isData {
		d.keepsData(cmp.Or(relativeName(name), written))
	}
	return nil
}

// shareData gives a service the data that it can write to through volumes_from. services are in the order of their dependencies.
func (r *reader) shareData(services []project.Service) {
	for i := range services {
		for _, from := range r.project.Services[services[i].Name].VolumesFrom {
			name, mode, _ := strings.Cut(from, ":")
			at := slices.IndexFunc(services, func(s project.Service) bool { return s.Name == name })
			if at < 0 || mode == "ro" || services[at].PerNode {
				continue
			}
			services[i].Data = lists.AppendNew(services[i].Data, services[at].Data...)
		}
	}
}

// relativeName returns one spelling for a path in the project directory, and "" for any other path.
func relativeName(name string) string {
	if rest, inProject := strings.CutPrefix(name, "project"); inProject {
		return "." + rest
	}
	return ""
}

func isEmptyDir(name string) bool {
	entries, err := os.ReadDir(name)
	return err == nil && len(entries) == 0
}
