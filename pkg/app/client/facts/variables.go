package facts

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// noteVariables names the variables with which a service would run on restored data, and which had other values when that was
// written. It leaves out the passwords of databases: the restore sets the present ones, so the earlier ones would break the clients.
func (r *restoration) noteVariables(sources []source) {
	names := project.NamesOf(r.project.Services)
	var replaced []string
	for _, from := range sources {
		old, _ := from.recorded(from.service)
		if old.Name == "" {
			continue
		}
		now := r.project.Services[r.project.Index(from.service)]
		for _, risk := range plan.IgnoredPasswords(old, now, names) {
			const format = "service %s gets its present %s only if the restore can set it; if the restore warns of that, %s"
			r.notef(format, now.Name, risk.Object, risk.WayToPassword(r.Catalog.Words, r.group))
			replaced = append(replaced, old.Environment()[risk.Object])
		}
	}
	if r.change.Intent.Saved != nil { // the lost cluster has run with these values, on the same data
		return
	}
	for _, s := range r.project.Services {
		at := slices.IndexFunc(sources, func(from source) bool { return from.service == s.Name })
		old, _ := sources[max(0, at)].recorded(s.Name)
		if changed := plan.ChangedValues(valuesOf(old), valuesOf(s), replaced); len(changed) > 0 {
			const format = "service %s had other values of %s when the snapshot was taken; if one is a password or a key, the data may need the earlier one%s"
			r.notef(format, s.Name, strings.Join(changed, ", "), r.wayToVariables())
		}
	}
}

// wayToVariables continues the note about variables that differ.
func (r *restoration) wayToVariables() string {
	if r.file.Text != nil {
		return "; put that into your files"
	}
	return "; put that into your files, and add " + r.choice().OptionForFile()
}

// valuesOf returns a service's variables, and its secrets from files.
func valuesOf(s project.Service) map[string]string {
	values := s.Environment()
	maps.Copy(values, s.Variables)
	for _, file := range s.Sums() {
		if name, isSecret := strings.CutPrefix(file.Path, "secrets/"); isSecret {
			values["the secret "+name] = string(file.Data)
		}
	}
	return values
}
