package project

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Consent is what an operator lets ONE revision do to the data of a service.
type Consent struct {
	EmptyVolumes bool `json:"emptyVolumes,omitempty"` // it may start without what it has written
	ReplaceFiles bool `json:"replaceFiles,omitempty"` // the project's files overwrite what it has written
	KeepFiles    bool `json:"keepFiles,omitempty"`    // what it has written stays, although the project's files differ
	ShareData    bool `json:"shareData,omitempty"`    // it may write to data that another project writes
	SplitData    bool `json:"splitData,omitempty"`    // it may be separated from a service that reads or writes its data
	Downgrade    bool `json:"downgrade,omitempty"`    // its image may start on data that the image of a failed revision has written
	// Adopt is the Compose project, or the deleted group, whose service of the same name it takes over with its data.
	Adopt    string `json:"adopt,omitempty"`
	Revision int    `json:"revision,omitempty"` // that it was given for
}

// Consents names the services that have each kind of Consent.
type Consents struct {
	EmptyVolumes, ReplaceFiles, KeepFiles []string
	ShareData, SplitData, Downgrade       []string
	Adopt                                 string // for all services
	// Arriving is no consent. It names the services whose data a move or a restore brings to their nodes.
	Arriving []string `json:",omitempty"`
}

func (c Consents) byOption() map[string][]string {
	return map[string][]string{
		emptyVolumes: c.EmptyVolumes, replaceFiles: c.ReplaceFiles, keepFiles: c.KeepFiles,
		shareData: c.ShareData, splitData: c.SplitData, downgrade: c.Downgrade,
	}
}

// grant ignores an option of a later release.
func (c *Consent) grant(option string) {
	flags := map[string]*bool{
		emptyVolumes: &c.EmptyVolumes, replaceFiles: &c.ReplaceFiles, keepFiles: &c.KeepFiles,
		shareData: &c.ShareData, splitData: &c.SplitData, downgrade: &c.Downgrade,
	}
	if flag, known := flags[option]; known {
		*flag = true
	}
	if name, adopts := strings.CutPrefix(option, adopt); adopts {
		c.Adopt = name
	}
}

// Of returns the consent for one service.
func (c Consents) Of(service string) Consent {
	consent := Consent{Adopt: c.Adopt}
	for option, names := range c.byOption() {
		if slices.Contains(names, service) {
			consent.grant(option)
		}
	}
	return consent
}

// IsZero reports whether nothing is permitted.
func (c Consents) IsZero() bool {
	return len(c.EmptyVolumes)+len(c.ReplaceFiles)+len(c.KeepFiles)+len(c.ShareData)+len(c.SplitData)+len(c.Downgrade) == 0 && c.Adopt == ""
}

// Release 0.4.0 refuses a manifest with a field that it does not know. So a consent is a key of
// Manifest.Homes: "consent OPTION PART REVISION". The revision makes a repeated consent a new document.
const consentPrefix = "consent "

const (
	emptyVolumes = "empty-volumes"
	replaceFiles = "replace-files"
	keepFiles    = "keep-files"
	shareData    = "share-data"
	splitData    = "split-data"
	downgrade    = "downgrade"
	adopt        = "adopt=" // + the project
)

// SetConsents replaces those that a manifest has from earlier revisions.
func (m *Manifest) SetConsents(c Consents, revision int) error {
	m.Homes = m.WithoutConsents().Homes
	for _, name := range c.ReplaceFiles {
		if slices.Contains(c.KeepFiles, name) {
			return fmt.Errorf("give service %s either --%s or --%s", name, replaceFiles, keepFiles)
		}
	}
	options := c.byOption()
	if c.Adopt != "" {
		if !IsName(c.Adopt) {
			return fmt.Errorf("cannot adopt %q: a project's name has only lowercase letters, digits, hyphens and underscores", c.Adopt)
		}
		for _, e := range m.Services {
			options[adopt+c.Adopt] = append(options[adopt+c.Adopt], e.Name)
		}
	}
	for option, names := range options {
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
func (m Manifest) ConsentOf(e Entry) (latest Consent) {
	for key := range m.Homes {
		var option, part string
		var revision int
		_, err := fmt.Sscanf(key, consentPrefix+"%s %s %d", &option, &part, &revision)
		if err != nil || part != e.Part || revision < max(latest.Revision, 1) {
			continue
		}
		if revision > latest.Revision {
			latest = Consent{Revision: revision}
		}
		latest.grant(option)
	}
	return latest
}

// IsName reports whether a Compose project can have a name.
func IsName(name string) bool {
	return name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}
