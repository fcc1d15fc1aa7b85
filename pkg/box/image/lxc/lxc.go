// Package lxc reads what an image for LXC or Incus says of itself in its metadata.yaml, and
// renders its templates: files that a container gets when it is made, with its name in them.
// Package bundle loads such images, the engine renders.
package lxc

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Label is that of an image for the templates, as JSON: so they go where the image goes.
const Label = "io.corebox.templates"

// Metadata is a metadata.yaml.
type Metadata struct {
	Architecture string
	Created      int64 `yaml:"creation_date"` // seconds since 1970
	Properties   map[string]string
	Templates    map[string]*Template // by the path of the file
}

// A Template is a file with the syntax of Django's templates.
type Template struct {
	When           []string          // create, copy, start or rename
	CreateOnly     bool              `yaml:"create_only"` // leave a file that is there
	File           string            `yaml:"template"`    // its name in the image's folder templates
	Properties     map[string]string `json:",omitempty"`
	UID, GID, Mode string            `json:",omitempty"` // see Owner
	Text           string            `yaml:"-"`
}

// Owner returns whose the file is, and its mode: root's and 0644, unless the template says otherwise.
func (t *Template) Owner() (uid, gid int, mode uint32, err error) {
	if _, err := fmt.Sscanf(cmp.Or(t.UID, "0")+" "+cmp.Or(t.GID, "0")+" "+cmp.Or(t.Mode, "644"), "%d %d %o\n", &uid, &gid, &mode); err != nil {
		return 0, 0, 0, fmt.Errorf("cannot read uid, gid and mode of the template %s: %w", t.File, err)
	}
	return uid, gid, mode & 0o777, nil
}

// largest is how many bytes a template, or the metadata, may have.
const largest = 1 << 20

// ReadFile reads a small file of an image.
func ReadFile(r io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(r, largest+1))
	if len(text) > largest {
		return "", fmt.Errorf("it has more than %d bytes", largest)
	}
	return string(text), err
}

// Parse reads a metadata.yaml. files are the templates' texts, by their names.
func Parse(text string, files map[string]string) (*Metadata, error) {
	m := new(Metadata)
	if err := yaml.Unmarshal([]byte(text), m); err != nil {
		return nil, fmt.Errorf("cannot read the image's metadata.yaml: %w", err)
	}
	for target, t := range m.Templates {
		if t == nil || !path.IsAbs(target) || path.Clean(target) == "/" {
			return nil, fmt.Errorf("cannot use the image's template for %q: invalid path", target)
		}
		var ok bool
		if t.Text, ok = files[t.File]; !ok {
			return nil, fmt.Errorf("cannot use the image: its template %q for %s is missing", t.File, target)
		}
		if _, err := parse(t.Text); err != nil {
			return nil, fmt.Errorf("cannot use the image's template %s: %w", t.File, err)
		}
	}
	return m, nil
}

// Named adds a file of an image for LXC in which LXC_NAME stands for the container's name.
func (m *Metadata) Named(file, content string) {
	if m.Templates == nil {
		m.Templates = map[string]*Template{}
	}
	text := strings.NewReplacer("LXC_NAME", "{{ container.name }}", "{{", `{{ "{{" }}`, "{%", `{{ "{%" }}`, "{#", `{{ "{#" }}`).Replace(content)
	m.Templates[file] = &Template{When: []string{"create", "copy"}, Text: text}
}

// GOARCH is the architecture in Go's words, "" when the metadata does not say.
func (m *Metadata) GOARCH() string {
	name := strings.ToLower(m.Architecture)
	for arch, names := range map[string][]string{
		"amd64": {"x86_64", "amd64"}, "arm64": {"aarch64", "arm64"}, "386": {"i686", "i386"}, "arm": {"armv7l", "armhf", "armv7"},
		"riscv64": {"riscv64"}, "ppc64le": {"ppc64le", "ppc64el"}, "s390x": {"s390x"},
	} {
		if slices.Contains(names, name) {
			return arch
		}
	}
	return name
}

// Name is what the image is called here: localhost/OS:RELEASE, or "" when it does not say. No
// registry has such a name.
func (m *Metadata) Name() string {
	clean := func(text string) string {
		return strings.Trim(strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '.' || r == '-' {
				return r
			}
			return '-'
		}, strings.ToLower(text)), ".-")
	}
	system, tag := clean(m.Properties["os"]), clean(m.Properties["release"])
	if variant := clean(m.Properties["variant"]); variant != "" && variant != "default" {
		tag = strings.Trim(tag+"-"+variant, "-")
	}
	if system == "" {
		return ""
	}
	tag = cmp.Or(tag, "latest")
	return "localhost/" + system + ":" + tag
}

// Time is when the image was made.
func (m *Metadata) Time() time.Time { return time.Unix(m.Created, 0).UTC() }

// Encode returns the templates for Label.
func (m *Metadata) Encode() (string, error) {
	text, err := json.Marshal(m.Templates)
	return string(text), err
}

// Decode reads what Encode has written.
func Decode(label string) (map[string]*Template, error) {
	templates := map[string]*Template{}
	if label == "" {
		return templates, nil
	}
	err := json.Unmarshal([]byte(label), &templates)
	for target, t := range templates {
		if t == nil || !path.IsAbs(target) {
			err = errors.Join(err, fmt.Errorf("the template for %q is invalid", target))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the templates of the image: %w", err)
	}
	return templates, nil
}

// A Container is what templates can ask for.
type Container struct {
	Name, Architecture string
	Config             map[string]string // such as user.user-data
}

// Render returns a template's file for a container. trigger is what it is made for: create,
// copy or start.
func (t *Template) Render(target, trigger string, c Container) (string, error) {
	parts, err := parse(t.Text)
	if err != nil {
		return "", fmt.Errorf("cannot render the template for %s: %w", target, err)
	}
	about := map[string]string{"name": c.Name, "type": "container", "architecture": c.Architecture, "privileged": "false", "ephemeral": "false"}
	var out strings.Builder
	parts.render(&out, values{
		maps: map[string]map[string]string{"container": about, "instance": about, "config": c.Config, "properties": t.Properties, "devices": nil},
		own:  map[string]string{"trigger": trigger, "path": target},
	})
	return out.String(), nil
}
