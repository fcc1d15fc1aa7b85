package facts

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// noteVariables names the variables with which a service would run on restored data, and which had other values when that was
// written. A database takes its password from a variable only once, and then keeps it in its data.
func (r *restoration) noteVariables(sources []source) {
	for _, s := range r.project.Services {
		at := slices.IndexFunc(sources, func(from source) bool { return from.service == s.Name })
		old, _ := sources[max(0, at)].recorded(s.Name)
		then, now := valuesOf(old), valuesOf(s)
		maps.DeleteFunc(then, func(name, value string) bool {
			present, exists := now[name]
			return !exists || present == value
		})
		if len(then) > 0 {
			const format = "service %s had other values of %s when the snapshot was taken; if one is a password or a key, the data may need the earlier one%s"
			r.notef(format, s.Name, strings.Join(slices.Sorted(maps.Keys(then)), ", "), r.wayToVariables())
		}
		if at < 0 || old.Name == "" {
			continue
		}
		for _, risk := range plan.IgnoredPasswords(old, s, project.NamesOf(r.project.Services)) {
			const format = "service %s gets its present %s only if the restore can set it; if the restore warns of that, %s"
			r.notef(format, s.Name, risk.Object, risk.WayToPassword(r.Catalog.Words, r.group))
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
