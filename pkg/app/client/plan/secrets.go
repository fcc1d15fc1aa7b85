package plan

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/model/project"
)

var (
	isDenied     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)permission ?denied|access ?denied|EACCES`) })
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
