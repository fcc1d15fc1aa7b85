package composefile

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// redact keeps the longer values out of a message, which may end in the log of a CI job.
func (r *reader) redact(message string) string {
	const short = 8 // a port or a tag is what the message is about
	// compose-go quotes the line of an environment file that it cannot parse.
	message = regexp.MustCompile(`(?s)(failed to read .*?(?:unterminated quoted value|unexpected character|Invalid template)).*`).ReplaceAllString(message, "$1")
	var hidden []string
	for value := range r.values {
		if len(value) >= short {
			hidden = append(hidden, value, strings.ToLower(value)) // as readSites quotes it
		}
	}
	names := []string{r.request.Group}
	if r.written != nil {
		for name, s := range r.written.Services {
			names = append(names, name)
			names = append(names, namesIn(s)...)
		}
	}
	return wordPattern().ReplaceAllStringFunc(project.Redact(message, project.WithoutNames(hidden, names)), func(word string) string {
		if _, isDecrypted := r.decrypted.Load(word); isDecrypted && !slices.Contains(names, word) {
			return project.Redacted
		}
		return word
	})
}

var wordPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\pL\d]{3,}`) })

// namesIn returns the names and paths of a service, also if they are mistyped.
func namesIn(s types.ServiceConfig) []string {
	names := []string{s.ContainerName, s.WorkingDir}
	if _, err := image.Parse(s.Image); err == nil { // otherwise it may have a login
		names = append(names, s.Image)
	}
	for _, m := range s.Volumes {
		names = append(names, m.Source, m.Target)
	}
	settings, _ := s.Extensions[extension].(map[string]any)       // takeSettings refuses another type
	likeDomains := regexp.MustCompile(`^[\pL\d*.,/_ -]+(:\d+)?$`) // anything else may be a secret in the wrong place
	for _, site := range asList(settings[httpsKey]) {
		if text, _ := site.(string); strings.Contains(text, ".") && likeDomains.MatchString(text) {
			names = append(names, text, strings.ToLower(text))
		}
	}
	return names
}
