package oldproxy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Settings are the x-corebox of one service that comes closest to some routes.
type Settings struct {
	// Sites are the entries of https, with PORT for a port that is not known. Redirected are the names of https-redirect.
	Sites, Redirected []string
	Strips            bool
	// User is empty if no route has a password.
	User string
	// Omitted names what the routes do, and the settings do not.
	Omitted []string
}

var plainPath = pattern(`^(/[\w.~-]+)*$`)

// Translate returns the settings for the routes of a service.
func Translate(routes []Route) (s Settings) {
	var redirects, served []Route
	for _, r := range routes {
		switch {
		case project.CheckHost(r.Host) != nil:
			s.omit("route without a public name")
		case !plainPath().MatchString(r.Path):
			s.omit("pattern of paths of " + r.Host)
		case r.Redirect != "":
			redirects = append(redirects, r)
		default:
			served = append(served, r)
		}
	}
	if len(redirects) > 0 { // https-redirect leads to the first name
		isTarget := func(r Route) bool { return r.Host == redirects[0].Redirect }
		served = slices.Concat(lists.Filter(served, isTarget), lists.Filter(served, func(r Route) bool { return !isTarget(r) }))
	}
	for _, r := range served {
		s.serve(r, routes)
	}
	for _, r := range redirects {
		if len(served) > 0 && r.Redirect == served[0].Host {
			s.Redirected = lists.AppendNew(s.Redirected, r.Host)
		} else {
			s.omit("redirect of " + r.Host)
		}
	}
	s.tidy(served, redirects)
	return s
}

func (s *Settings) serve(r Route, all []Route) {
	isRedirected := slices.ContainsFunc(all, func(other Route) bool { return other.Host == r.Host && other.Path == r.Path && other.Redirect != "" })
	if isRedirected { // r is the router for plain HTTP
		return
	}
	port := "PORT"
	if r.Port != 0 {
		port = fmt.Sprint(r.Port)
	}
	site := r.Host + r.Path + ":"
	at := slices.IndexFunc(s.Sites, func(other string) bool { return strings.HasPrefix(other, site) })
	switch {
	case at < 0:
		s.Sites = append(s.Sites, site+port)
	case s.Sites[at] == site+"PORT":
		s.Sites[at] = site + port
	case r.Port != 0 && s.Sites[at] != site+port:
		s.omit("route of " + site + port)
	}
	s.Strips = s.Strips || r.Strips && r.Path != ""
	for _, name := range r.Omitted {
		s.omit(name)
	}
	for _, g := range GuardsOf(r, all) {
		switch {
		case g.Kind != Password:
			s.omit(g.Name)
		case project.CheckUser(g.User) == nil:
			s.User = g.User
		default:
			s.User = cmp.Or(s.User, "USER")
		}
	}
}

// tidy corrects what the routes have said one by one.
func (s *Settings) tidy(served, redirects []Route) {
	for _, r := range redirects { // its setting has had no effect on the other names
		s.Omitted = lists.Filter(s.Omitted, func(name string) bool { return name != r.redirectedBy })
	}
	for _, r := range served {
		isStripped := slices.ContainsFunc(served, func(other Route) bool { return other.Host == r.Host && other.Path == r.Path && other.Strips })
		if s.Strips && r.Path != "" && !isStripped {
			s.omit("unstripped prefix of " + r.Host + r.Path)
		}
		isLocked := slices.ContainsFunc(served, func(other Route) bool {
			return other.Host == r.Host && other.Path == r.Path && slices.ContainsFunc(other.Guards, func(g Guard) bool { return g.Kind == Password })
		})
		if s.User != "" && r.Serves() && !isLocked && !slices.Contains(s.Redirected, r.Host) {
			s.omit("access to " + r.Host + r.Path + " without the password")
		}
	}
}

func (s *Settings) omit(name string) { s.Omitted = lists.AppendNew(s.Omitted, name) }

// Lines returns the settings as YAML, indented for a service of a Compose file. It returns none without Sites.
func (s Settings) Lines() []string {
	if len(s.Sites) == 0 {
		return nil
	}
	lines := []string{"    x-corebox:", "      https: " + quoted(s.Sites)}
	if s.Strips {
		lines = append(lines, "      https-strip-prefix: true")
	}
	if len(s.Redirected) > 0 {
		lines = append(lines, "      https-redirect: "+quoted(s.Redirected))
	}
	if s.User != "" {
		lines = append(lines, fmt.Sprintf(`      https-auth: {user: %q, password: "${SITE_PASSWORD}"}`, s.User))
	}
	return lines
}

// GuardsOf returns the guards of one of a service's routes. A Condition keeps nobody out if another route takes the other requests.
func GuardsOf(r Route, all []Route) []Guard {
	isCondition := func(g Guard) bool { return g.Kind == Condition }
	takesRest := func(other Route) bool {
		return other.Serves() && other.Host == r.Host && strings.HasPrefix(r.Path+"/", other.Path+"/") && !slices.ContainsFunc(other.Guards, isCondition)
	}
	if !slices.ContainsFunc(all, takesRest) {
		return r.Guards
	}
	return lists.Filter(r.Guards, func(g Guard) bool { return !isCondition(g) })
}

func quoted(values []string) string {
	text := `"` + strings.Join(values, `", "`) + `"`
	if len(values) > 1 {
		return "[" + text + "]"
	}
	return text
}
