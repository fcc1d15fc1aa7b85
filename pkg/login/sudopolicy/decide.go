package sudopolicy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Caller is who runs sudo, where and when.
type Caller struct {
	Person
	Host        Host
	Now         time.Time
	HasTerminal bool
}

// A Request is a command that a caller wants to run as somebody.
type Request struct {
	Caller
	Target  Person
	Group   *account.Group // of -g, or nil
	Command Command
	// implied is the default target, if the caller named none. Target may differ: see WithoutTarget.
	implied *Person
}

// WithoutTarget is for a request with neither -u nor -g. If a rule with an empty () decides it,
// the command runs as the caller.
func (p *Policy) WithoutTarget(r Request) Request {
	byDefault := r.Target
	r.implied = &byDefault
	if found, _ := p.lastMatch(r); found.runas.isEmpty() {
		r.Target = r.Person
	}
	return r
}

func (r *runas) isEmpty() bool { return r != nil && r.users == nil && r.groups == nil }

// A Grant is a request that may go ahead.
type Grant struct {
	Path     string // to run
	settings *settings
	setenv   bool
}

// ErrPassword is the refusal by a rule that wants a password.
var ErrPassword = errors.New("a password is required, and sudo asks for none")

// rulesOf returns the rules for a caller, in order.
func (p *Policy) rulesOf(c Caller) []rule {
	return lists.Filter(p.rules, func(r rule) bool {
		return r.isCurrent(c.Now) && p.judge(userAlias, r.users, c.is) == allowed && p.judge(hostAlias, r.hosts, c.Host.is) == allowed
	})
}

func (r rule) isCurrent(now time.Time) bool {
	return !now.Before(r.from) && (r.until.IsZero() || !now.After(r.until))
}

// Knows reports whether any rule is about a caller.
func (p *Policy) Knows(c Caller) bool { return len(p.rulesOf(c)) > 0 }

// defaultsOf returns the Defaults lines that apply, in order. Those for a command come last.
func (p *Policy) defaultsOf(r Request) (lines []defaultsLine) {
	var forCommand []defaultsLine
	for _, line := range p.defaults {
		switch {
		case line.list != nil && p.judge(line.kind, line.list, r.fits(line.kind)) != allowed:
		case line.kind == commandAlias:
			forCommand = append(forCommand, line)
		default:
			lines = append(lines, line)
		}
	}
	return append(lines, forCommand...)
}

// fits returns the test of the members of a kind against a request.
func (r Request) fits(kind aliasKind) func(member) bool {
	switch kind {
	case hostAlias:
		return r.Host.is
	case runasAlias:
		return func(m member) bool { return r.Target.Name != "" && r.Target.is(m) }
	case commandAlias:
		return func(m member) bool { return r.Command.runAs(m) != "" }
	}
	return r.is
}

func (p *Policy) settingsOf(r Request) *settings {
	return settingsAfter(p.defaultsOf(r))
}

func settingsAfter(lines []defaultsLine) *settings {
	s := newSettings()
	for _, line := range lines {
		for _, one := range line.settings {
			s.apply(one)
		}
	}
	return s
}

// DefaultTarget returns whom a caller becomes without -u.
func (p *Policy) DefaultTarget(c Caller) string {
	return p.settingsOf(Request{Caller: c}).text("runas_default", "root")
}

// SearchPath returns where programs are looked for, or byDefault.
func (p *Policy) SearchPath(c Caller, target Person, byDefault string) string {
	return cmp.Or(p.settingsOf(Request{Caller: c, Target: target}).text("secure_path", ""), byDefault)
}

// SearchPath returns the PATH of the command, or byDefault. Defaults for the command count here.
func (g Grant) SearchPath(byDefault string) string {
	return cmp.Or(g.settings.text("secure_path", ""), byDefault)
}

// Permits returns the path of a command if a rule allows it, whatever else stands in its way.
func (p *Policy) Permits(r Request) (path string, ok bool) {
	found, v := p.lastMatch(r)
	return found.path, v == allowed
}

// A match is a rule that names a command.
type match struct {
	rule
	path     string // to run
	byDigest bool
}

// lastMatch finds the rule that decides.
func (p *Policy) lastMatch(r Request) (match, verdict) {
	defaultTarget := p.DefaultTarget(r.Caller)
	for _, candidate := range slices.Backward(p.rulesOf(r.Caller)) {
		if !p.allowsTarget(candidate.runas, r, defaultTarget) {
			continue
		}
		found := match{rule: candidate}
		v := p.judge(commandAlias, []member{candidate.command}, func(m member) bool {
			found.path, found.byDigest = r.Command.runAs(m), m.digests != nil
			return found.path != ""
		})
		if v != unlisted {
			return found, v
		}
	}
	return match{}, unlisted
}

func (p *Policy) allowsTarget(spec *runas, r Request, defaultTarget string) bool {
	if r.implied != nil && spec.isEmpty() {
		return true
	}
	if r.implied != nil {
		r.Target = *r.implied
	}
	if spec == nil {
		spec = &runas{users: []member{{name: defaultTarget, literal: true}}}
	}
	staysSelf := r.Target.UID == r.UID
	user := p.judge(runasAlias, spec.users, r.Target.is)
	changesOnlyGroup := r.Group != nil && staysSelf && spec.groups != nil
	isForSelf := staysSelf && spec.users == nil // () and (:GROUP) both name the caller
	if user == unlisted && (changesOnlyGroup || isForSelf) {
		user = allowed
	}
	if r.Group == nil {
		return user == allowed
	}
	group := p.judge(runasAlias, spec.groups, func(m member) bool { return m.isAll() || names(m.name, r.Group.Name, r.Group.GID) })
	if group == unlisted && r.Target.isIn(r.Group.GID) {
		group = allowed
	}
	return user == allowed && group == allowed
}

func (p Person) isIn(gid uint32) bool {
	return p.GID == gid || slices.ContainsFunc(p.Groups, func(g account.Group) bool { return g.GID == gid })
}

// Decide grants a request, or says why not.
func (p *Policy) Decide(r Request) (Grant, error) {
	s := p.settingsOf(r)
	if err := p.admits(r.Caller, s); err != nil {
		return Grant{}, err
	}
	decisive, v := p.lastMatch(r)
	if v != allowed {
		return Grant{}, fmt.Errorf("%s may not run %s as %s", r.Name, r.Command.Path, r.identity())
	}
	staysSelf := r.Target.UID == r.UID && (r.Group == nil || r.isIn(r.Group.GID))
	if !staysSelf && p.needsPassword(decisive.rule, r.Caller, s) {
		return Grant{}, fmt.Errorf("%w; add NOPASSWD: at %s", ErrPassword, decisive.Origin)
	}
	if restriction := p.unenforceable(decisive.rule, r, s); restriction != "" {
		return Grant{}, fmt.Errorf("cannot enforce %s in sudoers", restriction)
	}
	program, err := p.programOf(decisive, r.Command)
	if err != nil {
		return Grant{}, err
	}
	setenv := decisive.setenv.or(decisive.command.isAll() || s.flag("setenv", false))
	return Grant{Path: program, settings: s, setenv: setenv}, nil
}

// programOf returns the path to run for a command that a rule allows. Defaults for a command can
// grant as much as a rule, so the caller must not be able to swap the program that they named.
func (p *Policy) programOf(decisive match, c Command) (string, error) {
	program := decisive.path
	var hashed []string
	if decisive.byDigest {
		hashed = append(hashed, program)
	}
	for _, m := range p.commandsWithDefaults() {
		named := c.runAs(m)
		if named == "" {
			continue
		}
		if m.digests != nil {
			hashed = append(hashed, named)
		}
		// A rule with ALL leaves the path to the caller, who may have made it a link.
		isCallersPath := program == c.Path && named != c.Path
		if isCallersPath && checkOnlyRootChanges(c.Files, named) == nil {
			program = named
		}
	}
	if len(hashed) == 0 {
		return program, nil
	}
	for _, name := range append(hashed, program) {
		if err := checkOnlyRootChanges(c.Files, name); err != nil {
			return "", fmt.Errorf("cannot rely on the digest of %s: %w", name, err)
		}
	}
	return program, nil
}

// commandsWithDefaults returns the commands that Defaults lines name, also as exceptions.
func (p *Policy) commandsWithDefaults() []member {
	var list []member
	for _, line := range p.defaults {
		if line.kind == commandAlias {
			list = append(list, line.list...)
		}
	}
	return p.expand(commandAlias, list...)
}

// admits applies what does not depend on a rule.
func (p *Policy) admits(c Caller, s *settings) error {
	switch {
	case p.unreadable != nil && c.UID != 0:
		return p.unreadable
	case c.UID == 0 && !s.flag("root_sudo", true):
		return errors.New("sudoers does not let root use sudo")
	case s.flag("requiretty", false) && !c.HasTerminal:
		return errors.New("sudoers requires a terminal (requiretty)")
	}
	return nil
}

func (r Request) identity() string {
	if r.Group == nil {
		return r.Target.Name
	}
	return r.Target.Name + ":" + r.Group.Name
}

// isOperator reports whether a caller is in the group that may do all without a rule.
func (p *Policy) isOperator(c Caller) bool { return p.group != "" && c.is(member{name: "%" + p.group}) }

func (p *Policy) needsPassword(r rule, c Caller, s *settings) bool {
	exempt := s.text("exempt_group", "")
	isInExemptGroup := exempt != "" && c.is(member{name: "%" + exempt})
	isExempt := c.UID == 0 || p.isOperator(c) || isInExemptGroup
	return !isExempt && r.password.or(s.flag("authenticate", true))
}

// unenforceable names the restriction that refuses a rule's command, or is "". What is unsupported
// takes nothing from an operator, and confining Defaults for everybody do not take ALL, since nobody
// would be left to correct them.
func (p *Policy) unenforceable(decisive rule, r Request, s *settings) string {
	restriction := decisive.unenforceable(s)
	if !p.isOperator(r.Caller) {
		return cmp.Or(restriction, p.unsupported(decisive, r, s))
	}
	if restriction == "" || !decisive.command.isAll() {
		return restriction
	}
	specific := lists.Filter(p.defaultsOf(r), func(line defaultsLine) bool { return line.list != nil })
	return decisive.unenforceable(settingsAfter(specific))
}

// unsupported names something in sudoers that we do not know how to apply to a request, or is "".
func (p *Policy) unsupported(decisive rule, r Request, s *settings) string {
	if labels := slices.Sorted(maps.Values(s.unsupported)); labels != nil {
		return "Defaults " + labels[0]
	}
	for _, line := range p.defaults {
		if line.opaque != "" && p.mayAllow(line.kind, line.list, r.fits(line.kind)) {
			return line.opaque
		}
	}
	namesCommand := func(m member) bool { return m.opaque != "" || r.Command.runAs(m) != "" }
	for _, other := range p.rules {
		if other.opaque == "" || !other.isCurrent(r.Now) {
			continue
		}
		mayApply := p.mayAllow(userAlias, other.users, r.is) && p.mayAllow(hostAlias, other.hosts, r.Host.is)
		if mayApply && slices.ContainsFunc(p.expand(commandAlias, other.command), namesCommand) {
			return other.opaque
		}
	}
	return decisive.recording()
}

func (r rule) unenforceable(s *settings) string {
	return cmp.Or(r.restriction(s.flag("noexec", false), s.flag("intercept", false)), s.restriction())
}

// IsUnrestricted reports whether a caller may run every command as root, with no exception.
func (p *Policy) IsUnrestricted(c Caller) bool {
	root := Person{User: account.User{Name: "root"}, Groups: []account.Group{{Name: "root"}}}
	r := Request{Caller: c, Target: root}
	s := p.settingsOf(r)
	if p.admits(c, s) != nil {
		return false
	}
	for _, candidate := range slices.Backward(p.rulesOf(c)) {
		if !p.allowsTarget(candidate.runas, r, p.DefaultTarget(c)) {
			continue
		}
		commands := p.expand(commandAlias, candidate.command)
		isNegated := func(m member) bool { return m.negated }
		if slices.ContainsFunc(commands, isNegated) || p.needsPassword(candidate, c, s) || p.unenforceable(candidate, r, s) != "" {
			return false
		}
		if slices.ContainsFunc(commands, func(m member) bool { return m.isAll() && m.digests == nil }) {
			return true
		}
	}
	return false
}

// expand replaces the aliases in a list by their members. Each alias is replaced once for each sign.
func (p *Policy) expand(kind aliasKind, list ...member) (flat []member) {
	type use struct {
		name    string
		negated bool
	}
	seen := map[use]bool{}
	var walk func([]member, bool)
	walk = func(list []member, negated bool) {
		for _, m := range list {
			m.negated = m.negated != negated
			a, isAlias := p.aliases[aliasName{kind, m.name}]
			if !isAlias || m.literal {
				flat = append(flat, m)
			} else if !seen[use{m.name, m.negated}] {
				seen[use{m.name, m.negated}] = true
				walk(a.members, m.negated)
			}
		}
	}
	walk(list, false)
	return flat
}

// Umask returns the command's. It keeps every bit of the caller's, unless sudoers overrides that.
func (g Grant) Umask(callers int) int {
	mask, err := strconv.ParseUint(g.settings.text("umask", "022"), 8, 32)
	switch {
	case err != nil || mask == 0o777: // turned off
		return callers
	case g.settings.flag("umask_override", false):
		return int(mask)
	}
	return callers | int(mask)
}
