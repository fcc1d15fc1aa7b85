package plan

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/model/project"
)

var (
	isDenied     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)permission ?denied|access ?denied|EACCES`) })
	assignment   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^(?:export )?([A-Za-z_]\w*)=(.*)$`) })
	absolutePath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(/[\w.-]*[\w-])+`) })
)

// WayToSecret continues the error of a failed service, if its last output says that it may not read one of its secrets.
// Only that output tells: many images change their user as they start.
func WayToSecret(s project.Service, output string) string {
	for line := range strings.Lines(output) {
		if !isDenied().MatchString(line) {
			continue
		}
		for _, name := range absolutePath().FindAllString(line, -1) {
			switch source := s.SourceOfFile(name); {
			case source.Secret != "":
				const format = "; service %s may not read the secret %s; give it the service's user ID with 'nodectl secret set %[2]s --keep-value --owner UID', and deploy again"
				return fmt.Sprintf(format, s.Name, source.Secret)
			case source.Sum != nil && strings.HasPrefix(name, "/run/secrets/"):
				return fmt.Sprintf("; service %s may not read %s, which has the owner and mode of its file; run 'chmod a+r' on that file, and deploy again", s.Name, name)
			}
		}
	}
	return ""
}

// A Redeploy is what another value of a secret does to a followed project that takes variables from it.
type Redeploy struct {
	Variables []string // that get other values
	Services  []string // that are known to use those
	Plan      Plan     // has only the risks that the definitions show
}

// RedeployFor takes the texts of a secret with variables, and the values that the project's files have had for their ${...}.
// It only forecasts: the plan that counts is made from the repository, after the secret is stored.
func (s State) RedeployFor(before, after []byte, inserted map[string]string) (r Redeploy) {
	r.Plan.Application = s.Name
	old, next := assignments(before), assignments(after)
	for _, name := range slices.Sorted(maps.Keys(assignments(slices.Concat(before, []byte("\n"), after)))) {
		value, isInserted := inserted[name]
		if old[name] != next[name] && (!isInserted || value != next[name]) {
			r.Variables = append(r.Variables, name)
		}
	}
	for _, service := range s.Services {
		changes := func(variable, value string) bool {
			return slices.ContainsFunc(r.Variables, func(name string) bool {
				isInValue := inserted[name] != "" && slices.Contains(service.Hidden, inserted[name]) && strings.Contains(value, inserted[name])
				return isInValue || name == variable && value != next[name]
			})
		}
		if slices.ContainsFunc(settings(service.Service), func(one setting) bool { return changes(one.name, one.value) }) {
			r.Services = append(r.Services, service.Name)
		}
		for _, l := range loginsOf(service.Service, s.names()) {
			if p := l.passwordOf(service.Service); p.text != "" && changes(p.variable, p.text) && service.MayHaveData() {
				r.Plan.Risks = append(r.Plan.Risks, l.risk(service.Service, password{}))
			}
		}
	}
	return r
}

// assignments reads the lines NAME=VALUE of a text, and expands nothing.
func assignments(text []byte) map[string]string {
	values := map[string]string{}
	for _, match := range assignment().FindAllStringSubmatch(string(text), -1) {
		values[match[1]] = strings.Trim(match[2], "\"' \r")
	}
	return values
}
