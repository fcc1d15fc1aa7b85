package composefile

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func readSite(t *testing.T, keys string) (project.Service, error) {
	services, _, err := read(t, map[string]string{
		"compose.yaml": `services: {web: {image: web, x-corebox: {` + keys + `}}}`,
		".env":         "PASSWORD='hunter$2 {x}'\nRANGES=192.0.2.9/24, 2001:db8::1\nPIN=0123\n",
	})
	return services["web"], err
}

func TestTheSettingsOfASite(t *testing.T) {
	const names = `https: ["a.example:80", "b.example:81"], `
	s, err := readSite(t, names+`https-redirect: [WWW.A.example., c.example], https-trusted-proxies: "${RANGES}", https-auth: {user: team, password: "${PASSWORD}"}`)
	require.NoError(t, err)
	want := project.SiteSettings{Login: project.SiteLogin{User: "team"}, Trusted: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::1/128")}}
	routes := s.Routes
	require.Len(t, routes, 4)
	require.Equal(t, want, routes[1].SiteSettings)
	want.Redirect = "a.example"
	require.Equal(t, want, routes[2].SiteSettings)
	require.Equal(t, project.Route{Host: "www.a.example", Service: "web", Port: 80, Upstream: "shop-web", Container: "shop-web-", SiteSettings: want}, routes[2])
	require.Equal(t, "hunter$2 {x}", string(s.Password))
	require.Contains(t, s.Hidden, string(s.Password))

	open, err := readSite(t, names)
	require.NoError(t, err)
	require.Equal(t, open.Summary(), s.Summary(), "the settings replace no container")
	require.Zero(t, open.Routes[0].SiteSettings)

	s, err = readSite(t, names+`https-auth: {user: team, password: "${PIN}"}`)
	require.NoError(t, err)
	require.Equal(t, "0123", string(s.Password))
	s, err = readSite(t, names+`https-auth: {user: team, secret: door}`)
	require.NoError(t, err)
	require.Equal(t, project.SiteLogin{User: "team", Secret: "door"}, s.Routes[0].Login)
}

func TestBadSettingsOfASite(t *testing.T) {
	var many []string
	for address := netip.MustParseAddr("192.0.2.1"); len(many) <= project.MaxTrusted; address = address.Next() {
		many = append(many, address.String())
	}
	for keys, want := range map[string]string{
		`https-redirect: "{env.A}.example"`:                                "is no name such as",
		`https-redirect: "www.example:80"`:                                 "is no name such as",
		`https-redirect: []`:                                               "write a name",
		`https-redirect: [a.example, {b: c}]`:                              "write a name",
		`https-trusted-proxies: cloudflare`:                                "is no IP address",
		`https-trusted-proxies: "fe80::1%eth0"`:                            "is no IP address",
		`https-trusted-proxies: "::ffff:192.0.2.1"`:                        "is no IP address",
		`https-trusted-proxies: 0.0.0.0/0`:                                 "every visitor could choose",
		`https-trusted-proxies: "${UNSET:-}"`:                              "write 1 to 32",
		`https-trusted-proxies: ` + strings.Join(many, " "):                "write 1 to 32",
		`https-auth: "team:hunter2"`:                                       "write {user:",
		`https-auth: null`:                                                 "write {user:",
		`https-auth: {user: team, password: 0123}`:                         "quotes around a number",
		`https-auth: {user: team, password: a,hunter2}`:                    "write {user:",
		`https-auth: {user: team, password: hunter2, secret: door}`:        "write {user:",
		`https-auth: {user: team, password: "${UNSET:-}"}`:                 "the password is empty",
		`https-auth: {user: team, password: "hunter2\n"}`:                  "one line",
		`https-auth: {user: a, password: ` + strings.Repeat("a", 73) + `}`: "up to 72 bytes",
		`https-auth: {user: "{env.A}", password: hunter2}`:                 "the user must have",
		`https-auth: {user: "a:hunter2", password: b}`:                     "the user must have",
		`https-auth: {user: team, secret: ../hunter2}`:                     "name of a secret",
	} {
		_, err := readSite(t, `https: "shop.example:80", `+keys)
		require.ErrorContains(t, err, want, keys)
		require.NotContains(t, err.Error(), "hunter2")
	}
	for _, key := range siteKeys() {
		_, err := readSite(t, key+": a.example")
		require.ErrorContains(t, err, key+" needs https")
	}
}

func TestAnOverrideDropsWhatOnlyOneApplicationCanHave(t *testing.T) {
	inProject(t, map[string]string{
		"compose.yaml": `services: {web: {image: web, container_name: web, ports: ["5432:5432"], x-corebox: {https: "a.example:80", https-redirect: www.a.example}}}`,
		"staging.yaml": `services:
  web:
    container_name: !reset null
    ports: !reset []
    x-corebox:
      https: b.example:80
      https-redirect: !reset null
`,
	})
	loaded, err := testReader(t, project.LoadRequest{Files: []string{"compose.yaml", "staging.yaml"}}).read(t.Context())
	require.NoError(t, err)
	web := loaded.Services[0]
	routes := web.Routes
	require.Len(t, routes, 1)
	require.Equal(t, "b.example", routes[0].Host)
	require.NotContains(t, web.Definition, "container_name")
	require.NotContains(t, string(web.Definition["ports"]), "5432")
}
