package plan

import (
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// lintTemplates checks that each of noded's templates has a source, and that nothing else
// writes its destination.
func (p *planner) lintTemplates() {
	writers := p.othersTemplates()
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		if writer := writers[name]; writer != "" && p.record.writes(name) {
			p.Errorf(p.origin[name], "conflict: %s is the DESTINATION of %s", name, writer)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		source, destination, ok := p.template(name, p.wanted[name])
		if !ok {
			continue
		}
		at := p.origin[name]
		if writer := writers[destination]; writer != "" && writer != name {
			p.Errorf(at, "conflict: %s has the same DESTINATION", writer)
		} else if p.record.writes(destination) {
			p.Errorf(at, "conflict: this config also sets the DESTINATION, %s", destination)
		} else if i := slices.IndexFunc(p.Others, func(l Layer) bool { return l.Record.writes(destination) }); i >= 0 {
			p.Errorf(at, "conflict: %s sets the DESTINATION, %s", p.Others[i], destination)
		}
		writers[destination] = name
		p.lintTemplateSource(at, source)
		for _, mistake := range nodedconf.LintTemplate(source, string(p.lookup(at, source).Data)) {
			p.Warnf(at, "%s", mistake)
		}
		if err := nodedconf.CheckTemplateSecrets(name, string(p.wanted[name].Data), string(p.lookup(at, source).Data)); err != nil {
			p.Errorf(at, "%v", err)
		}
	}
}

func (p *planner) lintTemplateSource(at position, source string) {
	_, set := p.origin[source]
	switch e := p.lookup(at, source); {
	case e.Kind == change.Absent && p.Group != "":
		p.undefined(at, "there is no template %s", source)
	case e.Kind == change.Absent:
		p.Warnf(at, "there is no template %s", source)
	case set && e.Kind == change.File && path.Dir(source) != nodedconf.TemplatesDir: // lintFile checks those
		if err := nodedconf.CheckTemplate(source, string(e.Data)); err != nil {
			p.Errorf(p.origin[source], "%v", err)
		}
	}
}

// othersTemplates returns the .conf files of the other layers' templates, by destination.
func (p *planner) othersTemplates() map[string]string {
	writers := map[string]string{}
	for _, l := range p.Others {
		for _, name := range slices.Sorted(maps.Keys(l.Record.Original)) {
			if path.Dir(name) != nodedconf.TemplatesDir {
				continue
			}
			e, _ := p.whole.Lookup(name) // noded reports a file that it cannot read
			if _, destination, ok := p.template(name, e); ok {
				writers[destination] = name
			}
		}
	}
	return writers
}

// template returns the resolved paths in a template's .conf file.
func (p *planner) template(name string, e change.Entry) (source, destination string, ok bool) {
	source, destination, ok = nodedconf.TemplatePaths(name, string(e.Data))
	if !ok || e.Kind != change.File {
		return "", "", false
	}
	quiet := *p
	quiet.Report = new(document.Report)
	source, found := quiet.resolve(p.config.At(""), source, true)
	destination, ok = quiet.resolve(p.config.At(""), destination, false)
	return source, destination, ok && found
}

// writes reports whether a config gives a file some or all of its content.
func (r Record) writes(name string) bool {
	return r.owns(name) || len(r.Appended[name]) > 0
}
