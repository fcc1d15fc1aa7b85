package sudopolicy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// reviewAliases reports those that are undefined, and those that contain themselves.
func (r *reader) reviewAliases() {
	check := func(at Origin, kind aliasKind, list ...member) {
		for _, m := range list {
			_, isDefined := r.aliases[aliasName{kind, m.name}]
			isRepeat := len(r.Problems) > 0 && r.Problems[len(r.Problems)-1].Origin == at
			if m.looksLikeAlias() && !isDefined && !isRepeat {
				r.report(Doubtful, at, "%s %s is not defined", kind, m.name)
			}
		}
	}
	for _, rule := range r.rules {
		check(rule.Origin, userAlias, rule.users...)
		check(rule.Origin, hostAlias, rule.hosts...)
		check(rule.Origin, commandAlias, rule.command)
		if rule.runas != nil {
			check(rule.Origin, runasAlias, slices.Concat(rule.runas.users, rule.runas.groups)...)
		}
	}
	for _, line := range r.defaults {
		check(line.Origin, line.kind, line.list...)
	}
	names := slices.SortedFunc(maps.Keys(r.aliases), func(a, b aliasName) int { return strings.Compare(a.name, b.name) })
	isOpen := map[aliasName]bool{}
	for _, name := range names {
		a := r.aliases[name]
		check(a.Origin, name.kind, a.members...)
		r.findCycles(name, isOpen)
	}
}

// findCycles visits each alias once. isOpen has those visited, and is true for those on the way here.
func (r *reader) findCycles(name aliasName, isOpen map[aliasName]bool) {
	a, isDefined := r.aliases[name]
	open, isVisited := isOpen[name]
	if open {
		r.report(Doubtful, a.Origin, "%s %s contains itself", name.kind, name.name)
	}
	if isVisited || !isDefined {
		return
	}
	isOpen[name] = true
	for _, m := range a.members {
		r.findCycles(aliasName{name.kind, m.name}, isOpen)
	}
	isOpen[name] = false
}

// reviewOpaque marks and reports the lines of which we cannot tell whom or what they are about.
func (r *reader) reviewOpaque() {
	var reported Origin
	report := func(at Origin, opaque string) {
		if opaque != "" && at != reported {
			r.report(Unsupported, at, "not supported: %s; the commands that this line may apply to are refused, except to wheel", opaque)
			reported = at
		}
	}
	for i := range r.rules {
		one := &r.rules[i]
		one.opaque = cmp.Or(r.opaqueIn(userAlias, one.users...), r.opaqueIn(hostAlias, one.hosts...), r.opaqueIn(commandAlias, one.command))
		if one.runas != nil {
			one.opaque = cmp.Or(one.opaque, r.opaqueIn(runasAlias, slices.Concat(one.runas.users, one.runas.groups)...))
		}
		report(one.Origin, one.opaque)
	}
	for i := range r.defaults {
		line := &r.defaults[i]
		line.opaque = r.opaqueIn(line.kind, line.list...)
		report(line.Origin, line.opaque)
	}
}

// reviewRules reports the rules that grant here less than they do elsewhere.
func (r *reader) reviewRules() {
	mayBeExempt := slices.ContainsFunc(r.defaults, func(line defaultsLine) bool {
		return slices.ContainsFunc(line.settings, func(s setting) bool { return s.name == "authenticate" && s.operator == "!" || s.name == "exempt_group" })
	})
	var reported Origin
	for _, rule := range r.rules {
		isForRoot := len(rule.users) == 1 && rule.users[0].name == "root"
		restriction := rule.restriction(false, false)
		switch {
		case rule.command.negated || rule.Origin == reported:
			continue
		case restriction != "":
			r.report(Refuses, rule.Origin, "not supported: %s; the commands of this sudo rule are refused", restriction)
		case rule.password.or(!mayBeExempt) && !isForRoot:
			r.report(Refuses, rule.Origin, "not supported: the sudo rule needs a password, and sudo asks for none; add NOPASSWD:")
		case rule.recording() != "":
			r.report(Unsupported, rule.Origin, "not supported: %s; the commands of this sudo rule are refused, except to wheel", rule.recording())
		case rule.mail == on:
			r.report(NoEffect, rule.Origin, "MAIL has no effect; the journal has each command")
		default:
			continue
		}
		reported = rule.Origin
	}
}

// restriction names what a rule asks for that cannot be enforced, or is "".
func (r rule) restriction(noexecByDefault, interceptByDefault bool) string {
	switch {
	case r.noexec.or(noexecByDefault):
		return "NOEXEC"
	case r.intercept.or(interceptByDefault):
		return "INTERCEPT"
	}
	return r.unsupported
}

// recording names a tag that wants the session recorded, or is "".
func (r rule) recording() string {
	switch on {
	case r.logInput:
		return "LOG_INPUT"
	case r.logOutput:
		return "LOG_OUTPUT"
	}
	return ""
}
