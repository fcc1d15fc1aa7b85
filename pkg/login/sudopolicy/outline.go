package sudopolicy

import (
	"slices"
	"strings"
)

// An Entry is a logical line of a file, looked at on its own.
type Entry struct {
	Text      string   // without its comment and continuations
	Users     []string // of a rule, as they are written
	GrantsAll bool     // every command on every host as root, without a password
}

// Outline returns the entries of a text, valid or not. It follows no include and no alias.
func Outline(text string) (entries []Entry) {
	for s := (&scanner{text: strings.ReplaceAll(text, "\r\n", "\n")}); s.text != ""; s.skipLine() {
		if s.keyword("#includedir", " \t") {
			s.text = "@includedir" + s.text
		} else if s.keyword("#include", " \t") {
			s.text = "@include" + s.text
		}
		if s.atEnd() {
			continue
		}
		end := *s
		for !end.atEnd() {
			end.text = end.text[1:]
		}
		line := strings.ReplaceAll(s.text[:len(s.text)-len(end.text)], "\\\n", " ")
		entry := Entry{Text: strings.TrimSpace(line)}
		r := reader{Policy: &Policy{}}
		if r.userLine(s, Origin{}) == nil {
			entry.GrantsAll = len(r.rules) == 1 && r.rules[0].grantsAll()
			for _, m := range r.rules[0].users {
				entry.GrantsAll = entry.GrantsAll && !m.negated
				entry.Users = append(entry.Users, map[bool]string{true: "!"}[m.negated]+m.name)
			}
		}
		entries = append(entries, entry)
	}
	return entries
}

func (r rule) grantsAll() bool {
	isOnly := func(list []member, names ...string) bool {
		return len(list) == 1 && !list[0].negated && list[0].digests == nil && slices.Contains(names, list[0].name)
	}
	asRoot := r.runas == nil || isOnly(r.runas.users, "ALL", "root")
	isPlain := r.restriction(false, false) == "" && r.recording() == "" && r.from.IsZero() && r.until.IsZero()
	return asRoot && isPlain && r.password == off && isOnly(r.hosts, "ALL") && isOnly([]member{r.command}, "ALL")
}
