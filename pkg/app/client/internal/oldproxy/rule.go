package oldproxy

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file reads the rules of Traefik 2 and 3, such as Host(`a`) && (PathPrefix(`/b`) || !ClientIP(`10.0.0.0/8`)).

// A rule beyond these limits counts as unreadable.
const (
	maxRuleLength   = 16 << 10
	maxAlternatives = 256
)

// pattern compiles at the first use, because kvd and the other daemons initialise this package too.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

var ruleTokens = pattern("`[^`]*`" + `|"(?:[^"\\]|\\.)*"|&&|\|\||\w+|\S`)

// A matcher is a function of a rule with its arguments. Its name is in lower case, and is "!" for any negation.
type matcher struct {
	name string
	args []string
}

// An alternative matches the requests that meet all its matchers.
type alternative []matcher

type ruleParser struct {
	tokens    []string
	hasFailed bool
}

// parseRule returns no alternative for a rule that it cannot read.
func parseRule(rule string) []alternative {
	if len(rule) > maxRuleLength {
		return nil
	}
	p := &ruleParser{tokens: ruleTokens().FindAllString(rule, -1)}
	all := p.either()
	if p.hasFailed || len(p.tokens) > 0 || len(all) > maxAlternatives {
		return nil
	}
	return all
}

func (p *ruleParser) next() string {
	if len(p.tokens) == 0 {
		p.hasFailed = true
		return ""
	}
	token := p.tokens[0]
	p.tokens = p.tokens[1:]
	return token
}

func (p *ruleParser) takes(token string) bool {
	if p.hasFailed || len(p.tokens) == 0 || p.tokens[0] != token {
		return false
	}
	p.next()
	return true
}

func (p *ruleParser) expect(token string) {
	if !p.takes(token) {
		p.hasFailed = true
	}
}

func (p *ruleParser) either() []alternative {
	all := p.both()
	for p.takes("||") {
		all = append(all, p.both()...)
	}
	return all
}

func (p *ruleParser) both() []alternative {
	all := p.operand()
	for p.takes("&&") {
		others := p.operand()
		if len(all)*len(others) > maxAlternatives {
			p.hasFailed = true
			return nil
		}
		var product []alternative
		for _, left := range all {
			for _, right := range others {
				product = append(product, slices.Concat(left, right))
			}
		}
		all = product
	}
	return all
}

func (p *ruleParser) operand() (all []alternative) {
	if p.takes("!") {
		p.operand()
		return []alternative{{{name: "!"}}}
	}
	if p.takes("(") {
		all = p.either()
		p.expect(")")
		return all
	}
	m := matcher{name: strings.ToLower(p.next())}
	p.expect("(")
	for isFirst := true; isFirst || p.takes(","); isFirst = false {
		m.args = append(m.args, strings.Trim(p.next(), "`\""))
	}
	p.expect(")")
	return m.alternatives()
}

// alternatives has one for each name or prefix, of which a matcher can have several before version 3.
func (m matcher) alternatives() (all []alternative) {
	if !slices.Contains([]string{"host", "hostheader", "pathprefix", "pathprefixstrip"}, m.name) {
		return []alternative{{m}}
	}
	for _, arg := range m.args {
		all = append(all, alternative{{m.name, []string{arg}}})
	}
	return all
}

// routesOf returns a copy of a route for each alternative of a rule. name is what the owner calls the rule.
func routesOf(rule []alternative, base Route, name string) (all []Route) {
	if len(rule) == 0 {
		base.guard(Unseen, name)
		return []Route{base}
	}
	for _, matchers := range rule {
		r := base.at("")
		for _, m := range matchers {
			switch m.name {
			case "host", "hostheader":
				r = r.at(m.args[0])
			case "hostregexp":
			case "pathprefix", "pathprefixstrip":
				r.Path, r.Strips = prefixOf(m.args[0]), m.name == "pathprefixstrip"
			case "clientip":
				r.guard(Filter, "ClientIP in "+name)
			default:
				r.guard(Condition, name)
			}
		}
		all = append(all, r)
	}
	return all
}
