package project

import (
	"fmt"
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

// byOption has the names under the options of the command line.
func (c Consents) byOption() map[string][]string {
	return map[string][]string{
		"empty-volumes": c.EmptyVolumes, "replace-files": c.ReplaceFiles, "keep-files": c.KeepFiles,
		"share-data": c.ShareData, "split-data": c.SplitData, "downgrade": c.Downgrade, "arriving": c.Arriving,
	}
}

// Of returns the consent for one service.
func (c Consents) Of(service string) Consent {
	return Consent{
		EmptyVolumes: slices.Contains(c.EmptyVolumes, service),
		ReplaceFiles: slices.Contains(c.ReplaceFiles, service),
		KeepFiles:    slices.Contains(c.KeepFiles, service),
		ShareData:    slices.Contains(c.ShareData, service),
		SplitData:    slices.Contains(c.SplitData, service),
		Downgrade:    slices.Contains(c.Downgrade, service),
		Arriving:     slices.Contains(c.Arriving, service),
		Adopt:        c.Adopt,
	}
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

// SetConsents replaces the consents and the skipped migrations that a manifest has from earlier revisions. It ignores
// the names in skipped that belong to other services.
func (m *Manifest) SetConsents(c Consents, skipped []string, revision int) error {
	for _, name := range c.ReplaceFiles {
		if slices.Contains(c.KeepFiles, name) {
			return fmt.Errorf("give service %s either --replace-files or --keep-files", name)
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
	*m = m.WithoutConsents()
	for i := range m.Services {
		e := &m.Services[i]
		e.Consent, e.IsSkipped = c.Of(e.Name), e.Once && slices.Contains(skipped, e.Name)
		if e.Consent != (Consent{}) {
			e.Consent.Revision = revision
		}
	}
	return nil
}

// WithoutConsents returns a copy that permits nothing, and skips no migration.
func (m Manifest) WithoutConsents() Manifest {
	m.Services, m.Original = slices.Clone(m.Services), nil
	for i := range m.Services {
		m.Services[i].Consent, m.Services[i].IsSkipped = Consent{}, false
	}
	return m
}

// IsName reports whether a Compose project can have a name.
func IsName(name string) bool {
	return name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}
