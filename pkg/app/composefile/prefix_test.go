package composefile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePagesOfRoutesByPath(t *testing.T) {
	for keys, want := range map[string]string{
		`https: "A.example./Api/v1/:80"`:                                         "a.example/Api/v1 https://a.example/Api/v1 /Api/v1",
		`https: "a.example/:80"`:                                                 "a.example https://a.example ",
		`https: "a.example/api:80", https-strip-prefix: "false"`:                 "a.example/api https://a.example/api /api",
		`https: "a.example/api:80", https-strip-prefix: true`:                    "a.example/api https://a.example/api ",
		`https: "a.example/api:80", https-strip-prefix: true, https-check: /up`:  "a.example/api https://a.example/api/up /up",
		`https: "a.example/api:80", https-check: /api/up`:                        "a.example/api https://a.example/api/up /api/up",
		`https: ["a.example/api:80", "b.example:80"], https-check: /apiary/live`: "a.example/api https://a.example/api /api",
	} {
		s, err := readSite(t, keys)
		require.NoError(t, err, keys)
		route := s.Routes[0]
		require.Equal(t, want, route.Name()+" "+route.URL()+" "+route.Path, keys)
	}
}

func TestBadRoutesByPath(t *testing.T) {
	for _, path := range []string{"//", "/a//b", "/api/*", "/a/../b", "/a%2Fb", "/a?b", "/{env.A}", "/ü", "/" + strings.Repeat("a", 100)} {
		_, err := readSite(t, `https: "a.example`+path+`:80"`)
		require.ErrorContains(t, err, "is no path such as /api", path)
	}
	for keys, want := range map[string]string{
		`https: "a.example:80/api"`:                            "shop.example.com/api:3000",
		`https-strip-prefix: true`:                             "needs https",
		`https: "a.example:80", https-strip-prefix: true`:      "needs a path",
		`https: "a.example/api:80", https-strip-prefix: /api`:  "write true or false",
		`https: "a.example/api:80", https-check: /api-healthz`: "choose a path below /api",
	} {
		_, err := readSite(t, keys)
		require.ErrorContains(t, err, want, keys)
	}
}
