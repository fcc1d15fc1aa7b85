package composefile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestRoutes(t *testing.T) {
	load := func(keys string) (project.Service, error) {
		services, _, err := read(t, map[string]string{"compose.yaml": "services: {web: {image: web, " + keys + "}}"})
		return services["web"], err
	}
	s, err := load(`ports: ["22:22"], x-corebox: {https: ["Shop.Example.:8080", "www.example:8080"]}`)
	require.NoError(t, err)
	require.Len(t, s.Routes, 2)
	require.Equal(t, project.Route{Host: "shop.example", Service: "web", Port: 8080, Upstream: "shop-web-8080", Container: "shop-web-"}, s.Routes[0])
	require.Len(t, s.Ports(), 2)
	require.True(t, s.Ports()[1].IsPrivate())
	for _, value := range []string{`a.example`, `"https://a.example"`, `"*.example:80"`, `"{env.A}.example:80"`, `"10.0.0.1:80"`, `"a.example:0"`, `"a b.example:80"`, `true`, `[]`, `{a: b}`, `null`} {
		_, err := load("x-corebox: {https: " + value + "}")
		require.ErrorContains(t, err, "service web: x-corebox.https: ", value)
	}
	for value, want := range map[string]project.Route{"/up?deep=1": {Path: "/up?deep=1"}, "off": {IsUnchecked: true}, "false": {IsUnchecked: true}, "/": {}} {
		s, err := load(`x-corebox: {https: "a.example:80", https-check: ` + value + " }")
		require.NoError(t, err)
		require.Equal(t, want, project.Route{Path: s.Routes[0].Path, IsUnchecked: s.Routes[0].IsUnchecked})
	}
	for keys, want := range map[string]string{
		`x-corebox: {https-check: /up}`:                                                "https-check needs https",
		`x-corebox: {https: "a.example:80", https-check: up}`:                          "must be a path, or off",
		`x-corebox: {https: "a.example:80", https-check: "/a b"}`:                      "must be a path, or off",
		`x-corebox: {https: "a.example:80", https-check: [/up]}`:                       "https-check must be a word",
		`x-corebox: {certificate: own}`:                                                "needs https",
		`network_mode: host, x-corebox: {https: "a.example:80"}`:                       "needs a bridge network",
		`labels: [io.corebox.service.ignore=true], x-corebox: {https: "a.example:80"}`: "remove the label",
	} {
		_, err := load(keys)
		require.ErrorContains(t, err, want)
	}
}
