package redact

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://me:p@ss@example.com:8443/key/a.json?sig=1": EOF`: `Get "https://example.com:8443": EOF`,
		"s3:http://[::1]:9000/key: denied; see 'a b'":                  "s3:http://[::1]:9000: denied; see 'a b'",
		"postgres://u:p@db and http://h?key":                           "postgres://db and http://h",
		"https://me:ab/cd@host, https://me:1cut":                       "https://me, https://me",
		"/var/a@b has no URL":                                          "/var/a@b has no URL",
	} {
		require.Equal(t, want, URLs(text))
	}
}
