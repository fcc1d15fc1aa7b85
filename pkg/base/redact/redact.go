// Package redact removes credentials from the texts that leave a node.
package redact

import (
	"regexp"
	"sync"
)

var urls = sync.OnceValue(func() *regexp.Regexp {
	const scheme, user, host, rest = `(\w+://)`, `(?:[^\s"/]*@)?`, `((?:\[[^\s\]]*\]|[^\s"'/?#:]*)(?::\d+\b)?)`, `(?:[^\s"']*[^\s"':;,)])?`
	return regexp.MustCompile(scheme + user + host + rest)
})

// URLs shortens each URL in a text to its scheme and host. Any other part may be a token.
func URLs(text string) string { return urls().ReplaceAllString(text, "$1$2") }
