package database

import (
	"slices"
	"strings"
)

// unsupportedPrograms may not get their data back from a paused copy of their files.
var unsupportedPrograms = []struct {
	name, program string
	class         string // if set, the beginning of the argument that names the main class of a program in Java
	why           string
}{
	{"Elasticsearch", "java", "org.elasticsearch.", "supports no copy of its files while it runs"},
	{"OpenSearch", "java", "org.opensearch.", "supports no copy of its files while it runs"},
	{"Dragonfly", "dragonfly", "", "writes its data only when it exits"},
}

// unsupported returns a Server with the method Unsupported for each such program that runs in the container.
func (c *container) unsupported() (servers []*Server) {
	for _, u := range unsupportedPrograms {
		runs := func(p process) bool {
			hasClass := slices.ContainsFunc(p.args, func(arg string) bool { return strings.HasPrefix(arg, u.class) })
			return p.program() == u.program && hasClass
		}
		if slices.ContainsFunc(c.others, runs) {
			servers = append(servers, &Server{Description: Description{Engine: u.name, Tables: -1}, Method: Unsupported, Why: u.name + " " + u.why})
		}
	}
	return servers
}
