package ingress

import (
	"encoding/json"
	"net/http"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// An object is a part of Caddy's JSON config: https://caddyserver.com/docs/json/.
type object map[string]any

// render returns the same text for the same sites. Without an account, Caddy would fail and then wait for minutes, so it gets no name to ask for.
func render(sites []site, account project.ACME, hasAccount bool) []byte {
	secure, plain, own, automated := []object{}, []object{}, []object{}, []string{}
	for _, s := range sites {
		match := []object{{"host": []string{s.Host}}}
		redirect := respond(http.StatusPermanentRedirect)
		redirect["headers"] = http.Header{"Location": {"https://" + s.Host + "{http.request.uri}"}}
		plain = append(plain, object{"match": match, "handle": []object{redirect}})
		secure = append(secure, object{"match": match, "handle": []object{forward(s)}})
		switch {
		case s.pem != "":
			own = append(own, object{"certificate": s.pem, "key": s.pem})
		case s.usesACME() && hasAccount:
			automated = append(automated, s.Host)
		}
	}
	withTLS := server(":443", secure, "h1", "h2")
	withTLS["tls_connection_policies"] = []object{{}}
	text, _ := json.Marshal(object{ // no value can fail
		"admin": json.RawMessage(project.ProxyAdmin),
		"apps": object{
			"http": object{"grace_period": "1h", "servers": object{"http": server(":80", plain, "h1"), "https": withTLS}},
			"tls": object{
				"certificates": object{"automate": automated, "load_pem": own},
				// The interval suits a private CA whose certificates last only minutes.
				"automation": object{"renew_interval": "10s", "policies": []object{{"issuers": []object{issuer(account)}}}},
			},
		},
	})
	return text
}

func respond(status int) object { return object{"handler": "static_response", "status_code": status} }

func server(address string, routes []object, protocols ...string) object {
	return object{
		"listen": []string{address}, "protocols": protocols, "automatic_https": object{"disable": true},
		"routes": append(routes, object{"handle": []object{respond(http.StatusNotFound)}}),
	}
}

func forward(s site) object {
	if s.isStopped {
		return respond(http.StatusServiceUnavailable)
	}
	return object{
		"handler": "reverse_proxy",
		"dynamic_upstreams": object{
			"source": "srv", "name": s.Host + upstreamZone, "refresh": "500ms", "grace_period": "1s", "resolver": object{"addresses": []string{resolverAddress}},
		},
		// A request waits while the only container is replaced.
		"load_balancing": object{"try_duration": "20s", "try_interval": "200ms"},
		// Many servers close an idle connection after two to five seconds, and a request that crosses that is lost.
		"transport":          object{"protocol": "http", "dial_timeout": "2s", "keep_alive": object{"idle_timeout": "1500ms", "max_idle_conns_per_host": 64}},
		"stream_close_delay": "168h", // a reload would close the WebSockets of all projects
	}
}

// issuer responds to any HTTP challenge of the account, which lets several proxies serve one name. TLS-ALPN and a staging server cannot work so.
func issuer(account project.ACME) object {
	o := object{
		"module": "acme", "ca": account.Directory, "test_ca": account.Directory, "account_key": account.AccountKey,
		"challenges": object{"distributed": false, "tls-alpn": object{"disabled": true}},
	}
	if account.Roots != "" {
		o["trusted_roots_pem_files"] = []string{project.ProxyRoots}
	}
	return o
}
