package plan

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/coreos/go-systemd/v22/unit"
	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const (
	unitDir      = "/etc/systemd/system/"
	imageUnitDir = "/usr/lib/systemd/system/"
	quadletDir   = "/etc/containers/systemd/"
)

var unitName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w:.\\-]+(@[\w:.\\@-]*)?\.[a-z]+$`) })

func (p *planner) units() {
	units := p.config.Systemd.Units
	for i, u := range units {
		if at := p.entry("systemd.units", i); !p.FailedAt(at("name")) && p.checkUnitName(at("name"), u.Name) {
			p.unitFiles(at, u)
		}
	}
	// Second, because an instance may be listed before its template.
	for i, u := range units {
		at := p.entry("systemd.units", i)
		if p.FailedAt(at("name")) || isTrue(u.Mask) {
			continue
		}
		if u.Enabled != nil {
			p.enable(at("enabled"), u.Name, *u.Enabled, map[string]bool{})
		}
		if len(u.Dropins) > 0 && !p.hasUnit(at("name"), u.Name) {
			p.Warnf(at("dropins"), "nothing reads these drop-ins: there is no unit %s", u.Name)
		}
	}
}

func (p *planner) checkUnitName(at position, name string) bool {
	if !unitName().MatchString(name) {
		p.Errorf(at, "%q is not a unit name; see systemd.unit(5)", name)
		return false
	}
	return true
}

func (p *planner) unitFiles(at locator, u types.Unit) {
	actual := p.canonical(at("name"), u.Name)
	switch contents := valueOr(u.Contents, ""); {
	case isTrue(u.Mask):
		p.write(at("mask"), unitDir+actual, change.NewSymlink("/dev/null"))
		if actual == "boxd.service" { // its triggers would fail
			p.write(at("mask"), unitDir+"boxd.socket", change.NewSymlink("/dev/null"))
			p.write(at("mask"), unitDir+"boxd.path", change.NewSymlink("/dev/null"))
		}
	case contents != "":
		p.write(at("contents"), unitDir+u.Name, change.NewFile(0o644, contents))
		if actual != u.Name {
			p.Warnf(at("contents"), "%s stops being an alias of %s, which still runs; use a drop-in, or mask that unit", u.Name, actual)
		}
	case u.Mask != nil && isMask(p.lookup(at("mask"), unitDir+actual)):
		p.own(at("mask"), unitDir+actual, change.Entry{})
	}
	for i, dropin := range u.Dropins {
		field := "dropins." + strconv.Itoa(i)
		if strings.Contains(dropin.Name, "/") {
			p.Errorf(at(field+".name"), "expected a file name without a slash")
		} else if dropin.Contents != nil {
			p.write(at(field+".contents"), unitDir+u.Name+".d/"+dropin.Name, change.NewFile(0o644, *dropin.Contents))
		}
	}
}

func isMask(e change.Entry) bool { return e.Kind == change.Symlink && string(e.Data) == "/dev/null" }

// canonical resolves the image's aliases, such as docker.service.
func (p *planner) canonical(at position, name string) string {
	if e := p.lookup(at, imageUnitDir+name); e.Kind == change.Symlink && p.lookup(at, unitDir+name).Kind == change.Absent {
		return path.Base(string(e.Data))
	}
	return name
}

// template returns the template of an instance, or else the name itself.
func template(name string) string {
	if prefix, _, ok := strings.Cut(name, "@"); ok {
		return prefix + "@" + path.Ext(name)
	}
	return name
}

// findUnit returns the file that defines a unit, or "".
func (p *planner) findUnit(at position, name string) string {
	for _, name := range []string{name, template(name)} {
		for _, file := range []string{unitDir + name, imageUnitDir + name} {
			if p.lookupUnit(at, file).Kind != change.Absent {
				return file
			}
		}
		if file := p.findQuadlet(at, name); file != "" {
			return file
		}
	}
	return ""
}

// findQuadlet returns the Quadlet file that generates a service, or "".
func (p *planner) findQuadlet(at position, service string) string {
	stem := strings.TrimSuffix(service, ".service")
	candidates := []string{quadletDir + stem + ".container"} // on the node, or of another config
	if i := strings.LastIndexByte(stem, '-'); i > 0 {
		candidates = append(candidates, quadletDir+stem[:i]+"."+stem[i+1:])
	}
	if p.quadlets == nil {
		p.quadlets = p.generatedServices()
	}
	if file, ok := p.quadlets[service]; ok {
		return file
	}
	for _, file := range candidates {
		if e := p.lookupUnit(at, file); e.Kind != change.Absent && quadletService(path.Base(file), e) == service {
			return file
		}
	}
	return ""
}

// generatedServices returns the config's Quadlet files by the names of their services.
func (p *planner) generatedServices() map[string]string {
	files := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		if strings.HasPrefix(name, quadletDir) {
			files[quadletService(path.Base(name), p.wanted[name])] = name
		}
	}
	return files
}

func (p *planner) hasUnit(at position, name string) bool { return p.findUnit(at, name) != "" }

// enable does what systemctl enable or disable would.
func (p *planner) enable(at position, name string, on bool, seen map[string]bool) {
	name = p.canonical(at, name)
	if seen[name] || isUpdater(name) {
		return
	}
	seen[name] = true
	file := p.findUnit(at, name)
	if file == "" {
		if on {
			p.warnAbsentUnit(at, name)
		}
		return
	}
	install := p.installSection(at, name, file)
	if instances := install["DefaultInstance"]; len(instances) > 0 {
		name = strings.Replace(name, "@.", "@"+instances[len(instances)-1]+".", 1)
	}
	if strings.HasPrefix(file, quadletDir) {
		file = "/run/systemd/generator/" + template(name)
		if len(install) == 0 {
			install["WantedBy"] = []string{"multi-user.target"}
		}
	}
	for key, suffix := range map[string]string{"WantedBy": ".wants/" + name, "RequiredBy": ".requires/" + name, "UpheldBy": ".upholds/" + name, "Alias": ""} {
		for _, other := range install[key] {
			switch {
			case !p.checkUnitName(at, other) || other == name:
			case on && key != "Alias" && strings.Contains(name, "@.") && !strings.Contains(other, "@"):
				// systemd would make up an instance from the other unit's name.
				p.Warnf(at, "enabling the template %s starts nothing; enable its instances, or set DefaultInstance=", name)
			default:
				p.installLink(at, other+suffix, file, on)
				if on && path.Ext(other) == ".target" && !p.hasUnit(at, other) {
					p.Warnf(at, "%s will not start: there is no %s; use multi-user.target", name, other)
				}
			}
		}
	}
	for _, other := range install["Also"] {
		if p.checkUnitName(at, other) {
			p.enable(at, other, on, seen)
		}
	}
}

func (p *planner) installLink(at position, link, file string, on bool) {
	byImage := p.lookup(at, imageUnitDir+link).Kind != change.Absent
	old := p.lookup(at, unitDir+link)
	unlinked := old.Kind == change.Absent && !byImage
	switch {
	case on && unlinked, on && isMask(old):
		p.write(at, unitDir+link, change.NewSymlink(file))
	case on:
		p.claim(at, unitDir+link)
	case byImage || within(file, "/run"): // a masked dependency link overrides the image's or a generator's
		p.write(at, unitDir+link, change.NewSymlink("/dev/null"))
	case old.Kind == change.Symlink:
		p.own(at, unitDir+link, change.Entry{})
	case old.Kind == change.Absent:
		p.claim(at, unitDir+link)
	}
}

// installSection reads [Install] from a unit and from the config's drop-ins for it.
func (p *planner) installSection(at position, name, file string) map[string][]string {
	if isMask(p.lookup(at, file)) {
		return map[string][]string{}
	}
	file, _ = p.resolve(at, file, true)
	files := append([]string{file}, p.dropInsOf(unitDir+name)...)
	if template(name) != name {
		files = append(files, p.dropInsOf(unitDir+template(name))...)
	}
	slices.Sort(files[1:])
	stem := strings.TrimSuffix(name, path.Ext(name))
	prefix, instance, _ := strings.Cut(stem, "@")
	specifiers := strings.NewReplacer("%i", instance, "%p", prefix, "%n", name, "%N", stem)
	install := map[string][]string{}
	for _, file := range files {
		for _, o := range unitOptions(p.lookupUnit(at, file)) {
			if o.Section == "Install" && o.Value == "" {
				delete(install, o.Name)
			} else if o.Section == "Install" {
				install[o.Name] = append(install[o.Name], strings.Fields(specifiers.Replace(o.Value))...)
			}
		}
	}
	return install
}

// unitOptions parses a unit file. Ignition's validation reports syntax errors.
func unitOptions(e change.Entry) []*unit.UnitOption {
	options, _ := unit.DeserializeOptions(strings.NewReader(string(e.Data)))
	for _, o := range options {
		o.Value = strings.ReplaceAll(o.Value, "\\\n", " ")
	}
	return options
}

// quadletService returns the name of the service that a Quadlet file becomes, or "" for
// another file.
func quadletService(file string, e change.Entry) string {
	extension := path.Ext(file)
	if !slices.Contains(quadlet.Extensions, extension) {
		return ""
	}
	name, kind := strings.TrimSuffix(file, extension), extension[1:]
	if kind != "container" {
		name += "-" + kind
	}
	for _, o := range unitOptions(e) {
		if strings.EqualFold(o.Section, kind) && o.Name == "ServiceName" && o.Value != "" {
			name = o.Value
		}
	}
	return name + ".service"
}
