package sudopolicy

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

func (m member) isAll() bool { return m.name == "ALL" && !m.literal }

func (m member) looksLikeAlias() bool {
	const capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	return !m.literal && !m.isAll() && strings.IndexAny(m.name, capitals) == 0 && strings.Trim(m.name, capitals+"0123456789_") == ""
}

// list reads members that are separated by commas.
func (s *scanner) list(kind aliasKind, withArgs bool) (list []member, err error) {
	for more := true; more; more = s.take(",") {
		var m member
		switch kind {
		case commandAlias:
			m, err = s.command(withArgs)
		case hostAlias:
			m, err = s.host()
		default:
			m, err = s.account()
		}
		if err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

// account reads a user or group: NAME, #UID, %GROUP, %#GID, %:GROUP or +NETGROUP.
func (s *scanner) account() (m member, err error) {
	m.negated = s.negations()
	if s.atEnd() {
		return m, s.expected("a user")
	}
	for _, prefix := range []string{"%:#", "%:", "%#", "#"} {
		if s.take(prefix) {
			m.name = prefix
			break
		}
	}
	name, quoted, err := s.word(wordEnds)
	m.name, m.literal = m.name+name, quoted
	if err == nil && strings.Trim(m.name, "%+") == "" {
		err = errors.New("a name is empty")
	}
	s.noteForeignGroup(&m)
	return m, err
}

func (s *scanner) host() (m member, err error) {
	m.negated = s.negations()
	rest := strings.TrimLeft(s.text, "0123456789abcdefABCDEF:./")
	m.name = s.text[:len(s.text)-len(rest)]
	address, _, _ := strings.Cut(m.name, "/")
	if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
		s.text = rest
		return m, nil
	}
	m.name, m.literal, err = s.word(wordEnds)
	if err == nil && strings.HasPrefix(m.name, "%") {
		err = fmt.Errorf("%s is not a host", m.name)
	}
	s.noteForeignGroup(&m)
	return m, err
}

func (s *scanner) noteForeignGroup(m *member) {
	if strings.HasPrefix(m.name, "+") || strings.HasPrefix(m.name, "%:") {
		m.opaque, s.sawOpaque = "the netgroup or non-Unix group "+m.name, true
	}
}

// command reads [DIGEST...] [!] PATH [ARGUMENT...], ALL, sudoedit, list or an alias.
func (s *scanner) command(withArgs bool) (m member, err error) {
	if m.digests, err = s.digests(); err != nil {
		return m, err
	}
	m.negated = s.negations()
	switch {
	case strings.HasPrefix(s.text, "^"):
		m.name, err = s.expression()
	case strings.HasPrefix(s.text, "/"):
		m.name = s.pattern(" \t\n#:,=\x00")
		if path.Base(m.name) == "sudoedit" {
			return m, errors.New("sudoedit must be given without a path")
		}
	default:
		ahead := *s
		m.name, m.literal, _ = ahead.word(wordEnds) // an error leaves no name
		if m.literal || !m.isAll() && !m.looksLikeAlias() && m.name != "sudoedit" && m.name != "list" {
			return m, s.expected("a command with its absolute path")
		}
		*s, withArgs = ahead, withArgs && m.name == "sudoedit"
	}
	if err == nil && withArgs && !strings.HasSuffix(m.name, "/") {
		m.args, err = s.arguments()
	}
	for _, text := range []string{m.name, m.args} {
		if !strings.HasPrefix(text, "^") {
			continue
		}
		// To skip the line would drop an exception that another regcomp(3) may understand.
		if _, invalid := compile(text); invalid != nil {
			m.opaque, s.sawOpaque, s.badExpression = "the expression "+text, true, invalid
		}
	}
	return m, err
}

func (s *scanner) arguments() (string, error) {
	s.skipBlanks()
	if strings.HasPrefix(s.text, "^") {
		return s.expression()
	}
	var words []string
	for {
		s.skipBlanks()
		isBareSign := strings.HasPrefix(s.text, "=") && strings.IndexAny(s.text[1:], " \t\n") == 0
		if isBareSign {
			return "", errors.New(`an = on its own is written \=`)
		}
		word := s.pattern(" \t\n#:,\x00")
		if word == "" {
			return strings.Join(words, " "), nil
		}
		words = append(words, word)
	}
}

func (s *scanner) digests() (list []string, err error) {
	for {
		ahead := *s
		if len(list) > 0 && !ahead.take(",") {
			return list, nil
		}
		algorithms := []string{"sha224", "sha256", "sha384", "sha512"}
		i := slices.IndexFunc(algorithms, func(name string) bool { return ahead.label(name, ":") })
		if i < 0 {
			return list, nil
		}
		ahead.skipBlanks()
		digest := algorithms[i] + ":" + ahead.pattern(" \t\n,")
		if _, _, err := decodeDigest(digest); err != nil {
			return nil, err
		}
		*s, list = ahead, append(list, digest)
	}
}

func (r *reader) aliasLine(s *scanner, kind aliasKind, at Origin) error {
	for more := true; more; more = s.take(":") {
		name, quoted, err := s.word(wordEnds)
		if err != nil {
			return err
		}
		isReserved := slices.Contains(optionNames, name)
		if isReserved || !(member{name: name, literal: quoted}).looksLikeAlias() {
			return fmt.Errorf("%q cannot be an alias; use capitals, digits and _", name)
		}
		if !s.take("=") {
			return s.expected("=")
		}
		members, err := s.list(kind, true)
		if err != nil {
			return err
		}
		if !s.atEnd() && !strings.HasPrefix(s.text, ":") {
			return s.expected("a comma")
		}
		if earlier, exists := r.aliases[aliasName{kind, name}]; exists {
			return fmt.Errorf("%s is already defined at %s", name, earlier.Origin)
		}
		r.aliases[aliasName{kind, name}] = alias{at, members}
	}
	return nil
}

// userLine reads USERS HOSTS = COMMANDS [: HOSTS = COMMANDS]...
func (r *reader) userLine(s *scanner, at Origin) error {
	users, err := s.list(userAlias, false)
	if err != nil {
		return err
	}
	var rules []rule
	for more := true; more; more = s.take(":") {
		// What stands before a command holds for the later ones too.
		current := rule{Origin: at, users: users, startsLine: true}
		if current.hosts, err = s.list(hostAlias, false); err != nil {
			return err
		}
		if !s.take("=") {
			return s.expected("=")
		}
		for more := true; more; more = s.take(",") {
			if err := s.commandSpecification(&current); err != nil {
				return err
			}
			rules = append(rules, current)
			current.startsLine = false
		}
	}
	if !s.atEnd() {
		return s.expected("a comma")
	}
	r.rules = append(r.rules, rules...)
	return nil
}

func (s *scanner) commandSpecification(r *rule) (err error) {
	if s.take("(") {
		r.startsLine = true
		if r.runas, err = s.runas(); err != nil {
			return err
		}
	}
	if err := s.options(r); err != nil {
		return err
	}
	s.tags(r)
	r.command, err = s.command(true)
	return err
}

func (s *scanner) runas() (r *runas, err error) {
	r = &runas{}
	isAbsent := func() bool {
		s.skipBlanks()
		return strings.IndexAny(s.text, ":)") == 0
	}
	if !isAbsent() {
		if r.users, err = s.list(runasAlias, false); err != nil {
			return nil, err
		}
	}
	if s.take(":") && (!isAbsent() || r.users != nil) {
		if r.groups, err = s.list(runasAlias, false); err != nil {
			return nil, err
		}
	}
	if !s.take(")") {
		return nil, s.expected(")")
	}
	return r, nil
}

var optionNames = []string{"NOTBEFORE", "NOTAFTER", "CWD", "CHROOT", "TIMEOUT", "ROLE", "TYPE", "APPARMOR_PROFILE"}

func (s *scanner) options(r *rule) error {
	for {
		i := slices.IndexFunc(optionNames, func(name string) bool { return s.label(name, "=") })
		if i < 0 {
			return nil
		}
		value, _, err := s.word(wordEnds)
		switch name := optionNames[i]; {
		case err != nil:
		case name == "NOTBEFORE":
			r.from, err = parseDate(value)
		case name == "NOTAFTER":
			r.until, err = parseDate(value)
		case value == "*" && among("CWD CHROOT", name): // which only lets the caller choose
		default:
			r.unsupported = name
		}
		if err != nil {
			return err
		}
	}
}

// parseDate reads the generalized time of RFC 4517.
func parseDate(text string) (time.Time, error) {
	for _, digits := range []string{"2006010215", "200601021504", "20060102150405"} {
		for _, zone := range []string{"", "Z0700", "Z07"} {
			if date, err := time.ParseInLocation(digits+zone, text, time.Local); err == nil {
				return date, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a time such as 20260131235900Z", text)
}

func (s *scanner) tags(r *rule) {
	var unused choice
	tags := map[string]*choice{
		"PASSWD": &r.password, "SETENV": &r.setenv, "INTERCEPT": &r.intercept,
		"FOLLOW": &unused, "LOG_INPUT": &r.logInput, "LOG_OUTPUT": &r.logOutput, "MAIL": &r.mail,
	}
	for before := ""; before != s.text; {
		before = s.text
		for name, tag := range tags {
			if s.label(name, ":") {
				*tag = on
			} else if s.label("NO"+name, ":") {
				*tag = off
			}
		}
		if s.label("NOEXEC", ":") {
			r.noexec = on
		} else if s.label("EXEC", ":") {
			r.noexec = off
		}
	}
}
