package project

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A Consent is what an operator lets ONE revision do to the data of a service.
type Consent struct {
	EmptyVolumes bool `json:"emptyVolumes,omitempty"` // it may start without what it has written
	ReplaceFiles bool `json:"replaceFiles,omitempty"` // the project's files overwrite what it has written
	KeepFiles    bool `json:"keepFiles,omitempty"`    // what it has written stays, although the project's files differ
	Revision     int  `json:"revision,omitempty"`     // that it was given for
}

// Consents names the services that have each kind of Consent.
type Consents struct{ EmptyVolumes, ReplaceFiles, KeepFiles []string }

// Of returns the consent for one service.
func (c Consents) Of(service string) Consent {
	return Consent{EmptyVolumes: slices.Contains(c.EmptyVolumes, service), ReplaceFiles: slices.Contains(c.ReplaceFiles, service), KeepFiles: slices.Contains(c.KeepFiles, service)}
}

// IsZero reports whether nothing is permitted.
func (c Consents) IsZero() bool {
	return len(c.EmptyVolumes)+len(c.ReplaceFiles)+len(c.KeepFiles) == 0
}

// Release 0.4.0 refuses a manifest with a field that it does not know. So a consent is a key of
// Manifest.Homes: "consent OPTION PART REVISION". The revision makes a repeated consent a new document.
const consentPrefix = "consent "

const (
	emptyVolumes = "empty-volumes"
	replaceFiles = "replace-files"
	keepFiles    = "keep-files"
)

// SetConsents replaces those that a manifest has from earlier revisions.
func (m *Manifest) SetConsents(c Consents, revision int) error {
	m.Homes = m.WithoutConsents().Homes
	for _, name := range c.ReplaceFiles {
		if slices.Contains(c.KeepFiles, name) {
			return fmt.Errorf("give service %s either --%s or --%s", name, replaceFiles, keepFiles)
		}
	}
	for option, names := range map[string][]string{emptyVolumes: c.EmptyVolumes, replaceFiles: c.ReplaceFiles, keepFiles: c.KeepFiles} {
		for _, name := range names {
			at := slices.IndexFunc(m.Services, func(e Entry) bool { return e.Name == name })
			if at < 0 {
				return fmt.Errorf("--%s: the project has no service %q", option, name)
			}
			m.Homes[fmt.Sprint(consentKey(option, m.Services[at]), revision)] = Home{}
		}
	}
	return nil
}

func consentKey(option string, e Entry) string { return consentPrefix + option + " " + e.Part + " " }

// WithoutConsents returns a copy that permits nothing.
func (m Manifest) WithoutConsents() Manifest {
	homes := map[string]Home{}
	maps.Copy(homes, m.Homes)
	maps.DeleteFunc(homes, func(key string, _ Home) bool { return strings.HasPrefix(key, consentPrefix) })
	m.Homes = homes
	return m
}

// ConsentOf returns what SetConsents has last stored for a service.
func (m Manifest) ConsentOf(e Entry) Consent {
	given := map[string]int{} // the latest revision, by option
	latest := 0
	for _, option := range []string{emptyVolumes, replaceFiles, keepFiles} {
		for key := range m.Homes {
			if number, isFor := strings.CutPrefix(key, consentKey(option, e)); isFor {
				revision, _ := strconv.Atoi(number) // SetConsents has written it
				given[option], latest = max(given[option], revision), max(latest, revision)
			}
		}
	}
	if latest == 0 {
		return Consent{}
	}
	return Consent{given[emptyVolumes] == latest, given[replaceFiles] == latest, given[keepFiles] == latest, latest}
}
