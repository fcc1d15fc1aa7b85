// Package quadlet turns files that describe containers, volumes, networks, images and builds
// into units of systemd: the files of podman's Quadlet (podman-systemd.unit(5)), with `box` in
// place of podman. It only computes; applets/containers/boxgenerator reads and writes the files.
//
// A line means what it means to podman, or an error or a warning names it. The tests of
// boxgenerator compare with podman's own generator. See docs/adr/0230-quadlet-follows-podman.md.
package quadlet

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Service is a unit to be written, and the links that enable it, such as
// "multi-user.target.wants/web.service".
type Service struct {
	Name, Text string
	Source     string // the path of its file
	Links      []string
	Warnings   []string // about settings that have no effect, or another one than in podman
	Added      []string // the lines of [Service] that are not from the file; Warnings covers their commands
}

// A set is all files that are converted together: they can name each other.
type set map[string]*File

// Convert makes a service of each file. One that cannot be converted is an error, which names
// it, and no hindrance for the others, but for those that need it.
func Convert(files []*File) ([]Service, error) {
	all := set{}
	for _, f := range files {
		all[filepath.Base(f.Path)] = f
	}
	var services []Service
	var wrong []error
	for _, f := range files {
		s, failures := all.service(f, services)
		if slices.ContainsFunc(services, func(other Service) bool { return other.Name == s.Name }) {
			failures = append(failures, fmt.Errorf("another file generates %s too: set ServiceName=", s.Name))
		}
		for _, err := range failures {
			wrong = append(wrong, FileError{f.Path, err})
		}
		if len(failures) == 0 {
			services = append(services, s)
		}
	}
	return services, errors.Join(wrong...)
}

func (s set) service(f *File, earlier []Service) (Service, []error) {
	kind, ok := kinds()[f.kind()]
	if !ok {
		return Service{}, []error{fmt.Errorf("%s files are not supported: use %s", filepath.Ext(f.Path), strings.Join(Extensions, ", "))}
	}
	d := &draft{File: f, set: s, section: kind.section}
	d.check(kind)
	d.add(kind.options)
	kind.make(d)
	name := serviceName(f)
	text := d.unitSection() + "\n" + d.serviceSection()
	links := d.installed(name)
	d.checkAliases(earlier)
	return Service{Name: name, Text: text, Source: f.Path, Links: links, Warnings: d.warnings, Added: d.own}, d.failures
}

// serviceName is web.service for web.container, and data-volume@.service for data@.volume.
func serviceName(f *File) string {
	name, isTemplate := strings.CutSuffix(f.stem(), "@")
	if f.kind() != "container" {
		name += "-" + f.kind()
	}
	if isTemplate {
		name += "@"
	}
	return cmp.Or(f.last(kinds()[f.kind()].section, "ServiceName").value, name) + ".service"
}

// objectName is how the engine calls what a file makes. It may have specifiers.
func objectName(f *File) string {
	kind := kinds()[f.kind()]
	given := f.last(kind.section, kind.name).value
	tags := f.all(kind.section, "ImageTag")
	switch {
	case f.kind() == "build" && len(tags) > 0:
		return tags[0].value
	case f.kind() == "image":
		return cmp.Or(given, imageName(f.last(kind.section, "Image").value))
	case given != "":
		return given
	case f.kind() == "container" && strings.Contains(f.stem(), "@"):
		return "systemd-%p_%i"
	case f.kind() == "container":
		return "systemd-%N"
	}
	return "systemd-" + strings.Replace(f.stem(), "@", "-%i", 1)
}

// object returns what a file makes, a volume for example, if name is that of a file of one of
// some kinds, and lets the draft wait for it. It returns any other name as it is.
func (d *draft) object(l line, name string, kinds ...string) string {
	if !slices.Contains(kinds, strings.TrimPrefix(filepath.Ext(name), ".")) {
		return name
	}
	f, ok := d.set[name]
	if !ok {
		d.fail(l, "%w", MissingError{name})
		return name
	}
	service := serviceName(f)
	d.needs = lists.AppendNew(d.needs, service)
	if f.kind() != "container" {
		return objectName(f)
	}
	container := strings.ReplaceAll(objectName(f), "%N", strings.TrimSuffix(service, ".service"))
	if strings.Contains(container, "%") {
		d.fail(l, "cannot tell the name of the container of %s, because it has a specifier", name)
	}
	return container
}
