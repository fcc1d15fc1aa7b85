package sudopolicy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Validate says why a caller may not use sudo at all, as `sudo -v` and `sudo -l` ask.
func (p *Policy) Validate(c Caller) error {
	s := p.settingsOf(Request{Caller: c})
	if err := p.admits(c, s); err != nil {
		return err
	}
	if label := cmp.Or(s.unsupported["listpw"], s.unsupported["verifypw"]); label != "" && !p.isOperator(c) {
		return fmt.Errorf("cannot enforce Defaults %s in sudoers", label)
	}
	rules := p.rulesOf(c)
	if !slices.ContainsFunc(rules, func(r rule) bool { return !p.needsPassword(r, c, s) }) {
		return ErrPassword
	}
	return nil
}

// List returns the text of `sudo -l`.
func (p *Policy) List(c Caller) string {
	host, _, _ := strings.Cut(c.Host.Name, ".")
	rules := p.rulesOf(c)
	if len(rules) == 0 {
		return fmt.Sprintf("User %s is not allowed to run sudo on %s.\n", c.Name, host)
	}
	var defaults []string
	for _, line := range p.defaultsOf(Request{Caller: c}) {
		defaults = append(defaults, lists.Map(line.settings, setting.String)...)
	}
	text := ""
	if defaults != nil {
		text = fmt.Sprintf("Matching Defaults entries for %s on %s:\n    %s\n\n", c.Name, host, strings.Join(defaults, ", "))
	}
	text += fmt.Sprintf("User %s may run the following commands on %s:", c.Name, host)
	var earlier rule
	for _, r := range rules {
		if r.startsLine {
			text += "\n    (" + p.describeTargets(r.runas, c) + ") "
			earlier = rule{}
		} else {
			text += ", "
		}
		text += r.tagsSince(earlier) + p.describe(commandAlias, r.command)
		earlier = r
	}
	return text + "\n"
}

func (p *Policy) describeTargets(spec *runas, c Caller) string {
	if spec == nil {
		return p.DefaultTarget(c)
	}
	users := c.Name
	if spec.users != nil {
		users = p.describe(runasAlias, spec.users...)
	}
	if spec.groups == nil {
		return users
	}
	return users + " : " + p.describe(runasAlias, spec.groups...)
}

func (p *Policy) describe(kind aliasKind, list ...member) string {
	var items []string
	for _, m := range p.expand(kind, list...) {
		item := strings.TrimSpace(m.name + " " + m.args)
		if m.negated {
			item = "!" + item
		}
		items = append(items, strings.TrimSpace(strings.Join(m.digests, ", ")+" "+item))
	}
	return strings.Join(items, ", ")
}

// tagsSince spells the tags that differ from those of the rule before.
func (r rule) tagsSince(earlier rule) (text string) {
	for _, tag := range []struct {
		now, before choice
		on, off     string
	}{
		{r.setenv, earlier.setenv, "SETENV", "NOSETENV"},
		{r.intercept, earlier.intercept, "INTERCEPT", "NOINTERCEPT"},
		{r.noexec, earlier.noexec, "NOEXEC", "EXEC"},
		{r.password, earlier.password, "PASSWD", "NOPASSWD"},
	} {
		switch tag.now {
		case tag.before:
		case on:
			text += tag.on + ": "
		case off:
			text += tag.off + ": "
		}
	}
	return text
}
