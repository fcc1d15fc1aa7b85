// Package quadlet turns files that describe containers, volumes, networks, images and builds
// into units of systemd: the files of podman's Quadlet (podman-systemd.unit(5)), with `box` in
// place of podman. It only computes; applets/containers/boxgenerator reads and writes the files.
package quadlet

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// A Service is a unit to be written, and the links that enable it, such as
// "multi-user.target.wants/web.service".
type Service struct {
	Name, Text string
	Source     string // the path of its file
	Links      []string
	Warnings   []string // about settings that have no effect
}

// needsDaemon lets a unit start boxd through its socket, and stops the unit BEFORE boxd at
// shutdown. It must not be Requires=, which would stop the unit whenever boxd restarts.
const needsDaemon = "Wants=boxd.socket\nAfter=boxd.socket boxd.service\n"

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
		s, err := all.service(f)
		if err == nil && slices.ContainsFunc(services, func(other Service) bool { return other.Name == s.Name }) {
			err = fmt.Errorf("another file generates %s too: set ServiceName=", s.Name)
		}
		if err != nil {
			wrong = append(wrong, FileError{f.Path, err})
			continue
		}
		services = append(services, s)
	}
	return services, errors.Join(wrong...)
}

// A draft is a service on its way.
type draft struct {
	*File
	set     set
	needs   []string // services
	folders []string // of the machine
	own     []string // lines for [Service]
	command []string

	warnings []string
}

func (s set) service(f *File) (Service, error) {
	kind, ok := kinds()[f.kind()]
	if !ok {
		return Service{}, fmt.Errorf("%s files are not supported: use %s", filepath.Ext(f.Path), strings.Join(Extensions, ", "))
	}
	d := &draft{File: f, set: s}
	if err := d.check(kind); err != nil {
		return Service{}, err
	}
	if err := kind.make(d, kind); err != nil {
		return Service{}, err
	}
	var out strings.Builder
	fmt.Fprintf(&out, "# Generated from %s; changes there apply after 'systemctl daemon-reload'.\n[Unit]\nSourcePath=%s\n", f.Path, f.Path)
	if usual, err := f.unlessNo("Quadlet", "DefaultDependencies"); err != nil {
		return Service{}, err
	} else if usual {
		out.WriteString("Wants=network-online.target\nAfter=network-online.target\n")
	}
	out.WriteString(needsDaemon)
	if len(d.folders) > 0 {
		fmt.Fprintf(&out, "RequiresMountsFor=%s\n", join(d.folders))
	}
	for _, need := range d.needs {
		fmt.Fprintf(&out, "Requires=%s\nAfter=%s\n", need, need)
	}
	for _, l := range f.lines {
		if l.section == "Unit" {
			fmt.Fprintf(&out, "%s=%s\n", l.key, s.services(l.value))
		}
	}
	out.WriteString("\n[Service]\n")
	for _, command := range f.all("Service", "ExecStartPre") { // BEFORE ours, one of which starts the container
		out.WriteString("ExecStartPre=" + command + "\n")
	}
	for _, l := range d.own {
		if key, _, _ := strings.Cut(l, "="); strings.HasPrefix(key, "Exec") || len(f.all("Service", key)) == 0 {
			out.WriteString(l + "\n")
		}
	}
	for _, l := range f.lines {
		if f.kind() == "container" && ReachesContainer(l.key) {
			continue
		}
		// podman's default: the service has started once its container runs, as it has here anyway.
		if notify := l.key == "Type" && l.value == "notify"; l.section == "Service" && l.key != "ExecStartPre" && !notify {
			fmt.Fprintf(&out, "%s=%s\n", l.key, l.value)
		}
	}
	name := s.name(f) + ".service"
	links, err := installed(f, name)
	return Service{Name: name, Text: out.String(), Source: f.Path, Links: links, Warnings: d.warnings}, err
}

// name returns the name of a file's service, without the end.
func (s set) name(f *File) string {
	if name := f.last(kinds()[f.kind()].section, "ServiceName"); name != "" {
		return name
	}
	if f.kind() == "container" {
		return f.stem()
	}
	return f.stem() + "-" + f.kind()
}

// services puts the names of services in place of those of files.
func (s set) services(text string) string {
	words, found := strings.Fields(text), false
	for i, word := range words {
		if f, ok := s[word]; ok {
			words[i], found = s.name(f)+".service", true
		}
	}
	if !found {
		return text
	}
	return strings.Join(words, " ")
}

// object returns what a file makes, a volume for example, when name is that of one, and lets
// the draft wait for it.
func (d *draft) object(name, kind string) (string, error) {
	if filepath.Ext(name) != "."+kind {
		return name, nil
	}
	f, ok := d.set[name]
	if !ok {
		return "", MissingError{name}
	}
	if service := d.set.name(f) + ".service"; !slices.Contains(d.needs, service) {
		d.needs = append(d.needs, service)
	}
	return objectName(f), nil
}

// objectName is how the engine calls what a file makes.
func objectName(f *File) string {
	kind := kinds()[f.kind()]
	if name := f.last(kind.section, kind.name); name != "" {
		return name
	}
	if f.kind() == "image" {
		return f.last(kind.section, "Image")
	}
	return "systemd-" + f.stem()
}

// installed reads [Install] as `systemctl enable` would.
func installed(f *File, service string) (links []string, err error) {
	enabled := service
	if before, after, template := strings.Cut(service, "@"); template && after == ".service" {
		instance := f.last("Install", "DefaultInstance")
		if instance == "" {
			return nil, nil // somebody starts name@instance
		}
		enabled = before + "@" + instance + ".service"
	}
	for _, key := range []struct{ name, folder string }{{"Alias", ""}, {"WantedBy", ".wants/"}, {"RequiredBy", ".requires/"}, {"UpheldBy", ".upholds/"}} {
		words, err := f.words("Install", key.name)
		if err != nil {
			return nil, err
		}
		for _, word := range words {
			if strings.Contains(word, "/") {
				return nil, fmt.Errorf("%s=: %q is not the name of a unit", key.name, word)
			}
			if key.folder != "" {
				word += key.folder + enabled
			}
			links = append(links, word)
		}
	}
	return links, nil
}
