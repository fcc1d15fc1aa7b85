package project

import (
	"cmp"
	"encoding/json"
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
	// Arriving permits nothing. It says that a move or a restore brings data of the service with this revision, so
	// that the places which get that data are not lost, older or in conflict. The other places keep their guards.
	Arriving bool `json:"arriving,omitempty"`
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
		shareData: c.ShareData, splitData: c.SplitData, downgrade: c.Downgrade, arriving: c.Arriving,
	}
}

// grant ignores an option of a later release.
func (c *Consent) grant(option string) {
	flags := map[string]*bool{
		emptyVolumes: &c.EmptyVolumes, replaceFiles: &c.ReplaceFiles, keepFiles: &c.KeepFiles,
		shareData: &c.ShareData, splitData: &c.SplitData, downgrade: &c.Downgrade, arriving: &c.Arriving,
	}
	if flag, known := flags[option]; known {
		*flag = true
	}
	if name, adopts := strings.CutPrefix(option, adopt); adopts {
		c.Adopt = name
	}
}

// optionsOf returns the options that name a service.
func (c Consents) optionsOf(service string) (options []string) {
	for option, names := range c.byOption() {
		if slices.Contains(names, service) {
			options = append(options, option)
		}
	}
	if c.Adopt != "" {
		options = append(options, adopt+c.Adopt)
	}
	return options
}

// Of returns the consent for one service.
func (c Consents) Of(service string) (consent Consent) {
	for _, option := range c.optionsOf(service) {
		consent.grant(option)
	}
	return consent
}

// IsZero reports whether nothing is permitted, and no data arrives.
func (c Consents) IsZero() bool {
	for _, names := range c.byOption() {
		if len(names) > 0 {
			return false
		}
	}
	return c.Adopt == ""
}

// Releases 0.7.0 and 0.8.0 add three overrides wherever they store or send Arriving. The exact consents are beside
// them, and only those count.

// These types are a Consent and Consents as JSON. The plain types lack the method that decodes.
type (
	plainConsent  Consent
	plainConsents Consents
	storedConsent struct {
		plainConsent
		Exact *plainConsent `json:"exact"`
	}
	sentConsents struct {
		plainConsents
		Exact *plainConsents
	}
)

// UnmarshalJSON prefers the exact consent in an Assignment.
func (c *Consent) UnmarshalJSON(text []byte) error {
	var stored storedConsent
	err := json.Unmarshal(text, &stored)
	*c = Consent(*cmp.Or(stored.Exact, &stored.plainConsent))
	return err
}

// UnmarshalJSON prefers the exact consents in an Outline.
func (c *Consents) UnmarshalJSON(text []byte) error {
	var sent sentConsents
	err := json.Unmarshal(text, &sent)
	*c = Consents(*cmp.Or(sent.Exact, &sent.plainConsents))
	return err
}

// Release 0.4.0 refuses a manifest with a field that it does not know. So a consent is a key of
// Manifest.DataNodes: "consent OPTION DEFINITION-ID REVISION". The revision makes a repeated consent a new document.
const consentPrefix = "consent "

const (
	emptyVolumes = "empty-volumes"
	replaceFiles = "replace-files"
	keepFiles    = "keep-files"
	shareData    = "share-data"
	splitData    = "split-data"
	downgrade    = "downgrade"
	arriving     = "arriving"
	adopt        = "adopt=" // + the project
	exact        = "exact=" // + an option that an arriving service really has, from release 0.7.0 or 0.8.0
)

// SetConsents replaces the consents that a manifest has from earlier revisions.
func (m *Manifest) SetConsents(c Consents, revision int) error {
	m.DataNodes = m.WithoutConsents().DataNodes
	for _, name := range c.ReplaceFiles {
		if slices.Contains(c.KeepFiles, name) {
			return fmt.Errorf("give service %s either --%s or --%s", name, replaceFiles, keepFiles)
		}
	}
	if c.Adopt != "" && !IsName(c.Adopt) {
		return fmt.Errorf("cannot adopt %q: a project's name has only lowercase letters, digits, hyphens and underscores", c.Adopt)
	}
	for option, names := range c.byOption() {
		for _, name := range names {
			if !slices.ContainsFunc(m.Services, func(e Entry) bool { return e.Name == name }) {
				return fmt.Errorf("--%s: the project has no service %q", option, name)
			}
		}
	}
	for _, e := range m.Services {
		for _, option := range c.optionsOf(e.Name) {
			m.DataNodes[consentKey(option, e, revision)] = DataNode{}
		}
	}
	return nil
}

func consentKey(option string, e Entry, revision int) string {
	return fmt.Sprintf("%s%s %s %d", consentPrefix, option, e.DefinitionID, revision)
}

// WithoutConsents returns a copy that permits nothing.
func (m Manifest) WithoutConsents() Manifest {
	dataNodes := map[string]DataNode{}
	maps.Copy(dataNodes, m.DataNodes)
	maps.DeleteFunc(dataNodes, func(key string, _ DataNode) bool { return strings.HasPrefix(key, consentPrefix) })
	m.DataNodes = dataNodes
	return m
}

// ConsentOf returns what SetConsents has last stored for a service.
func (m Manifest) ConsentOf(e Entry) Consent {
	var latest, exactly Consent
	for key := range m.DataNodes {
		var option, definitionID string
		var revision int
		_, err := fmt.Sscanf(key, consentPrefix+"%s %s %d", &option, &definitionID, &revision)
		if err != nil || definitionID != e.DefinitionID || revision < max(latest.Revision, 1) {
			continue
		}
		if revision > latest.Revision {
			latest, exactly = Consent{Revision: revision}, Consent{Revision: revision}
		}
		if rest, isExact := strings.CutPrefix(option, exact); isExact {
			exactly.grant(rest)
		} else {
			latest.grant(option)
		}
	}
	if exactly.Arriving {
		return exactly
	}
	return latest
}

// IsName reports whether a Compose project can have a name.
func IsName(name string) bool {
	return name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}
