package rules

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/labels"
)

// Parse returns the valid rules of a file, and a problem for each other line.
func Parse(file, text string) (rules []Rule, problems []Problem) {
	if strings.ContainsRune(text, 0) {
		return nil, []Problem{{Origin{File: file}, "the file has NUL bytes, as UTF-16 does; save it as UTF-8"}}
	}
	text = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(text)
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		origin := Origin{File: file, Line: i + 1}
		rule, err := parseRule(words)
		if err != nil {
			problems = append(problems, Problem{origin, err.Error()})
			continue
		}
		rule.Origin = origin
		rules = append(rules, rule)
	}
	return rules, problems
}

// parseRule reads: allow SERVICE [from SOURCE...] [on INTERFACE].
func parseRule(words []string) (Rule, error) {
	var r Rule
	if !strings.EqualFold(words[0], "allow") {
		return r, fmt.Errorf("a rule begins with allow, not with %.40q; what no rule allows is dropped", words[0])
	}
	service, rest := untilClause(words[1:])
	if err := r.parseService(service); err != nil {
		return r, err
	}
	var seen []string
	for len(rest) > 0 {
		keyword := strings.ToLower(rest[0])
		if slices.Contains(seen, keyword) {
			return r, fmt.Errorf("%q is given twice", keyword)
		}
		seen = append(seen, keyword)
		parse := r.parseSources
		if keyword == "on" {
			parse = r.parseInterface
		}
		var operands []string
		operands, rest = untilClause(rest[1:])
		if err := parse(operands); err != nil {
			return r, err
		}
	}
	return r, nil
}

// untilClause splits words before the first "from" or "on".
func untilClause(words []string) (before, rest []string) {
	i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "from") || strings.EqualFold(w, "on") })
	if i < 0 {
		return words, nil
	}
	return words[:i], words[i:]
}

// listItems splits at commas as well as at spaces.
func listItems(words ...string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(words, " "), ",", " "))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// parseService reads "all", "cluster", "deployed", or protocols and then ports.
func (r *Rule) parseService(words []string) error {
	items := listItems(words...)
	if len(items) == 0 {
		return errors.New("missing protocol, as in 'allow tcp 22' or 'allow all from 192.0.2.0/24'")
	}
	if first := strings.ToLower(items[0]); first == "all" || first == "cluster" || first == "deployed" {
		r.Cluster, r.Deployed = first == "cluster", first == "deployed"
		if len(items) > 1 {
			return fmt.Errorf("unexpected %.40q after %q; only from and on can follow", items[1], first)
		}
		return nil
	}
	for ; len(items) > 0; items = items[1:] {
		protocol, known := protocolNamed(items[0])
		if !known {
			break
		}
		if !slices.Contains(r.Protocols, protocol) {
			r.Protocols = append(r.Protocols, protocol)
		}
	}
	if len(r.Protocols) == 0 {
		return fmt.Errorf("unknown protocol %.40q; write the protocol and then the ports, as in 'allow tcp 22'", items[0])
	}
	return r.parsePorts(items)
}

func protocolNamed(name string) (Protocol, bool) {
	for _, known := range protocolNames() {
		if strings.EqualFold(known.name, name) {
			return known.number, true
		}
	}
	return 0, false
}

// parsePorts insists on ports, so that a line that lost its end does not open them all.
func (r *Rule) parsePorts(items []string) error {
	for _, protocol := range r.Protocols {
		switch {
		case protocol.hasPorts() && len(items) == 0:
			return fmt.Errorf("missing ports of %v; for all of them, write 1-65535", protocol)
		case !protocol.hasPorts() && len(items) > 0:
			return fmt.Errorf("unexpected %.40q: %v has no ports", items[0], protocol)
		}
	}
	for _, item := range items {
		first, last, isRange := strings.Cut(item, "-")
		if !isRange {
			last = first
		}
		ports := PortRange{portNumber(first), portNumber(last)}
		if ports.First == 0 || ports.Last < ports.First {
			return fmt.Errorf("invalid port %.40q; use a number from 1 to %d, or a range such as 8000-8099", item, math.MaxUint16)
		}
		r.Ports = append(r.Ports, ports)
	}
	return nil
}

// portNumber returns 0 for what is no port. It refuses leading zeros: "8,080" is not two ports.
func portNumber(text string) uint16 {
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || text[0] == '0' {
		return 0
	}
	return uint16(number)
}

func (r *Rule) parseSources(words []string) error {
	if len(words) == 1 && strings.EqualFold(words[0], "any") {
		return nil
	}
	for _, word := range words {
		items := listItems(word)
		if strings.Contains(word, "=") { // the commas of a selector are its own
			items = []string{word}
		}
		for _, item := range items {
			if err := r.parseSource(item); err != nil {
				return err
			}
		}
	}
	if r.FromAnywhere() {
		return errors.New("missing source after from")
	}
	return nil
}

func (r *Rule) parseSource(item string) error {
	switch {
	case strings.EqualFold(item, "containers"):
		r.Containers = true
		return nil
	case strings.EqualFold(item, "nodes"):
		return r.setNodes(nil)
	case strings.Contains(item, "="):
		return r.parseSelector(item)
	case isDigit(item[0]), strings.Contains(item, ":"):
		return r.parseNetwork(item)
	}
	return fmt.Errorf("unknown source %.60q; use an address, a network, KEY=VALUE, nodes or containers", item)
}

// parseSelector takes only comparisons. In "role=web,db" the last word would be a key.
func (r *Rule) parseSelector(item string) error {
	for term := range strings.SplitSeq(item, ",") {
		if !strings.Contains(term, "=") {
			return fmt.Errorf("invalid labels %.80q; write KEY=VALUE or KEY!=VALUE, joined by commas without spaces", item)
		}
	}
	selector, err := labels.ParseSelector(item)
	if err != nil {
		return err
	}
	return r.setNodes(selector)
}

func (r *Rule) setNodes(selector labels.Selector) error {
	if r.Nodes != nil {
		return errors.New("a rule can select nodes only once; write role=web,zone=a for nodes with both labels, or two rules for either")
	}
	r.Nodes = &selector
	return nil
}

func (r *Rule) parseNetwork(item string) error {
	network, err := netip.ParsePrefix(item)
	if address, addressErr := netip.ParseAddr(item); addressErr == nil && address.Zone() == "" {
		network, err = netip.PrefixFrom(address, address.BitLen()), nil
	}
	switch {
	case err != nil:
		return fmt.Errorf("invalid address %.60q; write it as 192.0.2.7, 192.0.2.0/24 or 2001:db8::/32", item)
	case network.Addr().Is4In6():
		return fmt.Errorf("%s never matches; write it as an IPv4 address", item)
	case network != network.Masked():
		return fmt.Errorf("%s is ambiguous; write %v for the network, or %v for the host", item, network.Masked(), network.Addr())
	case network.Addr().IsUnspecified() && network.IsSingleIP():
		return fmt.Errorf("%s never matches; for every address, write %v/0", item, network.Addr())
	}
	r.Networks = append(r.Networks, network)
	return nil
}

func (r *Rule) parseInterface(words []string) error {
	if len(words) != 1 {
		return errors.New("on takes one interface; write a rule for each, or a pattern such as eth*")
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	name := strings.TrimSuffix(words[0], "*")
	const longest = 15 // IFNAMSIZ, without the final zero
	if name == "" || len(name) > longest || strings.Trim(name, allowed) != "" {
		return fmt.Errorf("invalid interface %.40q; use up to %d letters, digits, '-', '_' and '.', and optionally a final *", words[0], longest)
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return fmt.Errorf("on takes the name of an interface, not the address %s", name)
	}
	r.Interface = words[0]
	return nil
}
