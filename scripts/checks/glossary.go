package checks

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

type term struct {
	avoid *regexp.Regexp
	use   string
}

// glossary pairs words that operators cannot search for with the ones in man pages and in the
// documentation of etcd and Docker.
var glossary = sync.OnceValue(func() []term {
	var terms []term
	for _, pair := range [][2]string{
		{`folders?`, "directory"},
		{`(?:this|the|a|another|other|every|each) machines?`, "host or node"},
		{`processor time`, "CPU time"},
		{`signs? of life`, "heartbeat or keepalive"},
		{`most (?:of the )?members`, "a quorum"},
		{`(?:no|has|enough) room`, "free space"},
		{`mend(?:s|ed)?`, "repair"},
		{`authorit(?:y|ies)`, "CA"},
		{`filters? for system calls`, "seccomp filter"},
		{`users of (?:their|its) own`, "user namespace"},
		{`first process`, "init or PID 1"},
		{`bur(?:y|ies)`, "reap"},
		{`put aside`, "rotated"},
		{`steers?`, "manage"},
		{`the usual`, "the default"},
		{`(?:is|are) well`, "healthy"},
		{`cannot (?:guess|\w+ nothing)`, "missing ..."},
	} {
		terms = append(terms, term{regexp.MustCompile(`(?i)\b(?:` + pair[0] + `)\b`), pair[1]})
	}
	return terms
})

// standard matches phrases that have a word of the glossary and are right all the same: the field's
// own terms, a section of a DNS response, and paths.
var standard = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)machine[ -]?(?:id|type|readable)|certificate[ -]authorit(?:y|ies)|cert-authority|authority, additional|(?-i:AUTHORITY)|/(?:folder|authority)\w*|is well[ -]\w+`)
})

// Dialect returns a correction for each word of the glossary in text, as "LINE: ...".
//
// Deprecated: nothing enforces the glossary. The function stays because releases have exported it.
func Dialect(text string) (corrections []string) {
	for i, line := range strings.Split(standard().ReplaceAllString(text, ""), "\n") {
		if line == "" {
			continue
		}
		for _, t := range glossary() {
			if found := t.avoid.FindString(line); found != "" {
				corrections = append(corrections, fmt.Sprintf("%d: replace %q with %q", i+1, found, t.use))
			}
		}
	}
	return corrections
}
