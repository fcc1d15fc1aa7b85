package restic

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
	"sync"
)

// CheckRESTURL keeps a URL from restic if that would print it, or parts of it, with its password.
func CheckRESTURL(repository string) error {
	address, isREST := strings.CutPrefix(repository, "rest:")
	if !isREST || !strings.Contains(address, "@") {
		return nil
	}
	if parsed, err := url.Parse(address); err != nil || !strings.HasPrefix(address[len(parsed.Scheme):], "://") {
		return errors.New("the repository's URL is invalid; use rest:https://USER:PASSWORD@HOST/PATH, and percent-encode special characters in the password, such as %2F for /")
	}
	return nil
}

var logins = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`://\S*@`) })

// WithoutLogins is for a URL that passes CheckRESTURL because its password looks like a port and a path, as 123/abc does.
func WithoutLogins(text string) string { return logins().ReplaceAllString(text, "://***@") }
