package oldproxy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// container takes a line KEY=VALUE for each label and variable. ' stands for a backtick, and R. and M. for Traefik's routers and middlewares.
func container(text string) Container {
	text = strings.NewReplacer("'", "`", "\tR.", "traefik.http.routers.", "\tM.", "traefik.http.middlewares.").Replace(text)
	values := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	return Container{Labels: values, Environment: values}
}

func (c Container) of(service string) Container {
	c.Service = service
	return c
}

func guardsIn(routes []Route) (all []string) {
	for _, r := range routes {
		for _, g := range GuardsOf(r, routes) {
			all = lists.AppendNew(all, fmt.Sprint([]string{"password", "filter", "condition", "unseen"}[g.Kind], " ", g.Name))
		}
	}
	return all
}

func TestTheSettingsAndGuardsOfEachProxy(t *testing.T) {
	plainNginx := []Container{{Image: "nginx-proxy"}}
	for name, test := range map[string]struct {
		text   string
		host   []Container
		want   Settings
		guards []string
	}{
		"no proxy":  {text: "caddy_ingress_network=web\ntraefik.enable=true"},
		"disabled":  {text: "traefik.enable=False\n\tR.a.rule=Host('a.test')"},
		"dashboard": {text: "\tR.a.rule=Host('a.test')\n\tR.a.service=api@internal"},
		"a password in a chain, in any case": {
			text: `
				R.a.rule=Host('A.test', "b.test")
				R.a.Middlewares=all@docker
				M.All.chain.middlewares=staff, all,zip
				M.staff.basicAuth.users=ann:$apr1$hash,bob:hash
				M.zip.compress=true
				traefik.http.services.any.loadBalancer.server.port=8080`,
			want:   Settings{Sites: []string{"a.test:8080", "b.test:8080"}, User: "ann", Omitted: []string{"middleware zip"}},
			guards: []string{"password middleware staff"},
		},
		"middlewares elsewhere": {
			text: "\tR.a.rule=Host('a.test')\n\tR.a.entrypoints=websecure\n\tR.a.middlewares=sso,auth@file,gone,geo\n\tM.geo.plugin.block.x=1",
			host: []Container{
				container("\tM.sso.forwardauth.address=http://sso\n\tM.lan.ipallowlist.sourcerange=10.0.0.0/8\n\tM.auth.compress=true"),
				{Args: []string{"--entryPoints.webSecure.http.middlewares=lan@docker", "--entrypoints.web.http.middlewares=other@file"}},
			},
			want:   Settings{Sites: []string{"a.test:PORT"}, User: "USER", Omitted: []string{"middleware lan@docker", "middleware auth@file", "middleware gone", "middleware geo"}},
			guards: []string{"filter middleware lan@docker", "password middleware sso", "unseen middleware auth@file", "unseen middleware gone", "unseen middleware geo"},
		},
		"a path and a redirect": {
			text: `
				R.a.rule=(Host('www.a.test') || Host('b.test') || Host('a.test'))
				R.a.middlewares=www
				R.a.service=web
				R.api.rule=Host('a.test') && PathPrefix('/api/')
				R.api.middlewares=strip
				R.api.service=api
				R.ws.rule=Host('a.test') && Header('Upgrade', 'websocket')
				M.strip.stripprefix.prefixes=/api
				M.www.redirectregex.regex=^https?://www\.(.+)
				M.www.redirectregex.replacement=https://${1}
				traefik.http.services.web.loadbalancer.server.port=80
				traefik.http.services.api.loadbalancer.server.port=3000`,
			want: Settings{Sites: []string{"a.test:80", "a.test/api:3000", "b.test:80"}, Strips: true, Redirected: []string{"www.a.test"}},
		},
		"conditions": {
			text:   "\tR.a.rule=Host('a.test') && !PathPrefix('/admin') && ClientIP('10.0.0.0/8')",
			want:   Settings{Sites: []string{"a.test:PORT"}, Omitted: []string{"rule of the router a", "ClientIP in rule of the router a"}},
			guards: []string{"condition rule of the router a", "filter ClientIP in rule of the router a"},
		},
		"a redirect to HTTPS takes no excluded path": {
			text: "\tR.a.rule=Host('a.test') && !PathPrefix('/admin')\n\tR.http.rule=Host('a.test')\n\tR.http.middlewares=up\n\tM.up.redirectscheme.scheme=https",
			want: Settings{Sites: []string{"a.test:PORT"}, Omitted: []string{"rule of the router a"}}, guards: []string{"condition rule of the router a"},
		},
		"the default router": {
			text: "traefik.enable=true", host: []Container{{Args: []string{"--entrypoints.a.http.middlewares=x@file, y@file"}}},
			want: Settings{Omitted: []string{"route without a public name"}}, guards: []string{"unseen middleware x@file", "unseen middleware y@file"},
		},
		"a router of another container": {
			text: "traefik.http.services.web.loadbalancer.server.port=80",
			host: []Container{container("\tR.a.rule=Host('a.test')\n\tR.a.service=web@docker\n\tR.a.middlewares=m\n\tM.m.basicauth.users=ann:hash").of("traefik")},
			want: Settings{Sites: []string{"a.test:80"}, User: "ann"}, guards: []string{"password middleware m"},
		},
		"a private entry point with client certificates": {
			text:   "\tR.a.rule=Host('a.test')\n\tR.a.entrypoints=vpn\n\tR.b.rule=Host('b.test')\n\tR.b.entrypoints=web",
			host:   []Container{{Args: []string{"--entrypoints.vpn.address=100.64.0.1:443", "--entrypoints.web.address=:443"}, Environment: map[string]string{"TRAEFIK_ENTRYPOINTS_VPN_HTTP_TLS_OPTIONS": "mtls@file"}}},
			want:   Settings{Sites: []string{"a.test:PORT", "b.test:PORT"}, Omitted: []string{"tls.options mtls@file", "entry point vpn"}},
			guards: []string{"unseen tls.options mtls@file", "filter entry point vpn"},
		},
		"TCP routers": {
			text: "traefik.tcp.routers.a.rule=HostSNI('a.test')\ntraefik.tcp.routers.a.middlewares=lan\ntraefik.tcp.routers.ssh.rule=HostSNI('*')\ntraefik.tcp.routers.ssh.middlewares=vpn",
			want: Settings{Sites: []string{"a.test:PORT"}, Omitted: []string{"TCP middleware lan"}}, guards: []string{"unseen TCP middleware lan"},
		},
		"a password for one path, and a redirect without a service": {
			text: `
				R.a.rule=Host('a.test')
				R.admin.rule=Host('a.test') && PathPrefix('/admin')
				R.admin.middlewares=staff
				R.www.rule=Host('www.a.test')
				R.www.service=noop@internal
				R.www.middlewares=www
				M.staff.basicauth.users=ann:hash
				M.www.redirectregex.regex=^https://www\.(.+)
				M.www.redirectregex.replacement=https://${1}
				traefik.http.services.a.loadbalancer.server.scheme=https`,
			want: Settings{
				Sites: []string{"a.test:PORT", "a.test/admin:PORT"}, Redirected: []string{"www.a.test"}, User: "ann",
				Omitted: []string{"scheme https", "access to a.test without the password"},
			},
			guards: []string{"password middleware staff"},
		},
		"a wildcard site of Caddy": {
			text: "caddy=*.a.test\ncaddy.@shop.host=shop.a.test\ncaddy.handle=@shop\ncaddy.handle.reverse_proxy={{upstreams 81}}",
			want: Settings{Sites: []string{"shop.a.test:81"}},
		},
		"a rule that is cut off": {
			text: "\tR.a.rule=Host('a.test') &&", want: Settings{Omitted: []string{"route without a public name"}}, guards: []string{"unseen rule of the router a"},
		},
		"Traefik 1": {
			text:   "traefik.frontend.rule=Host:a.test, b.test; PathPrefixStrip:/api\ntraefik.port=81\ntraefik.frontend.auth.basic=ann:hash",
			want:   Settings{Sites: []string{"a.test/api:81", "b.test/api:81"}, Strips: true, User: "ann"},
			guards: []string{"password label frontend.auth"},
		},
		"segments of Traefik 1": {
			text:   "traefik.a.frontend.rule=Host:a.test\ntraefik.a.port=81\ntraefik.frontend.whiteList.sourceRange=10.0.0.0/8",
			want:   Settings{Sites: []string{"a.test:81"}, Omitted: []string{"label frontend.whiteList"}},
			guards: []string{"filter label frontend.whiteList"},
		},
		"nginx-proxy": {
			text: "VIRTUAL_HOST=a.test,*.b.test\nVIRTUAL_PORT=81\nVIRTUAL_PATH=/app/\nVIRTUAL_DEST=/", host: plainNginx,
			want: Settings{Sites: []string{"a.test/app:81"}, Strips: true, Omitted: []string{"route without a public name"}},
		},
		"nginx-proxy out of sight": {
			text:   "VIRTUAL_HOST=a.test\nNETWORK_ACCESS=internal",
			want:   Settings{Sites: []string{"a.test:PORT"}, Omitted: []string{"variable NETWORK_ACCESS", "directory /etc/nginx/htpasswd"}},
			guards: []string{"filter variable NETWORK_ACCESS", "unseen directory /etc/nginx/htpasswd"},
		},
		"several ports of nginx-proxy": {
			text:   `VIRTUAL_HOST_MULTIPORTS={"a.test": {"/": {"port": 81}, "/b": {"port": 82}}, "c.test": {}}`,
			host:   []Container{{Image: "nginx-proxy", Targets: []string{"/etc/nginx/htpasswd/a.test"}}},
			want:   Settings{Sites: []string{"a.test:81", "a.test/b:82", "c.test:PORT"}, Omitted: []string{"directory /etc/nginx/htpasswd"}},
			guards: []string{"unseen directory /etc/nginx/htpasswd"},
		},
		"Caddy": {
			text: `
				caddy_0=https://a.test
				caddy_0.reverse_proxy={{upstreams}}
				caddy_0.handle_path=/api/*
				caddy_0.handle_path.0_reverse_proxy={{upstreams http 3000}}
				caddy_0.import=staff
				caddy_1=www.a.test
				caddy_1.redir=https://a.test{uri} permanent`,
			host:   []Container{container("caddy=(staff)\ncaddy.basic_auth.ann=hash\ncaddy.import=staff")},
			want:   Settings{Sites: []string{"a.test/api:3000", "a.test:80"}, Strips: true, Redirected: []string{"www.a.test"}, User: "ann"},
			guards: []string{"password directive basic_auth"},
		},
		"a filter of Caddy": {
			text:   "caddy=a.test\ncaddy.@out.not=remote_ip 10.0.0.0/8\ncaddy.import=auth\ncaddy.reverse_proxy=web:81",
			want:   Settings{Sites: []string{"a.test:81"}, Omitted: []string{"matcher @out", "import auth"}},
			guards: []string{"filter matcher @out", "unseen import auth"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			routes := Routes(container(test.text), test.host)
			got := Translate(routes)
			if len(got.Omitted) == 0 {
				got.Omitted = nil
			}
			require.Equal(t, test.want, got)
			require.Equal(t, test.guards, guardsIn(routes))
		})
	}
}

func TestLinesAreTheKeysOfXCorebox(t *testing.T) {
	s := Settings{Sites: []string{"a.test:80", "a.test/api:81"}, Strips: true, Redirected: []string{"www.a.test"}, User: "007"}
	want := `{x-corebox: {https: ["a.test:80", "a.test/api:81"], https-strip-prefix: true, https-redirect: www.a.test, https-auth: {user: "007", password: "${SITE_PASSWORD}"}}}`
	require.YAMLEq(t, want, strings.Join(s.Lines(), "\n"))
}

func TestARuleHasLimits(t *testing.T) {
	require.Len(t, parseRule(strings.Repeat("Host(`a`,`b`) && ", 8)+"Path(`/`)"), maxAlternatives)
	require.Empty(t, parseRule(strings.Repeat("Host(`a`,`b`) && ", 60)+"Path(`/`)"))
	require.Empty(t, parseRule(strings.Repeat("(", maxRuleLength)))
}

func FuzzLinesStayYAML(f *testing.F) {
	f.Add("\tR.a.rule=Host('a.test') && (PathPrefix('/\"') || !Path('/b'))\n\tR.a.middlewares=m\n\tM.m.basicauth.users=\"}:x")
	f.Add("traefik.frontend.rule=Host:;Path:\ncaddy=a.test/x :80\ncaddy.route.uri=strip_prefix\ncaddy.route.reverse_proxy=@a")
	f.Add("VIRTUAL_HOST_MULTIPORTS=[")
	f.Fuzz(func(t *testing.T, text string) {
		lines := Translate(Routes(container(text), nil)).Lines()
		require.NoError(t, yaml.Unmarshal([]byte(strings.Join(lines, "\n")), &yaml.Node{}))
		require.False(t, slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "\n") }))
	})
}
