package ingress

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/corebox-os/corebox/pkg/box/hostport"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An object is a part of Caddy's JSON config: https://caddyserver.com/docs/json/.
type object map[string]any

// Caddy's own limits differ between its patch releases, which the proxy follows.
const (
	maxHeaderBytes = 1 << 20
	// maxStall is how long a client may pause an upload or a download.
	maxStall = "1h"
)

// stallLimits are settings of a server that Caddy 2.11.2 refuses. It has no such limits, and later releases allow one minute.
func stallLimits() object {
	return object{"read_idle_timeout": maxStall, "write_idle_timeout": maxStall}
}

// render returns the same text for the same sites. handler is forward or forwardWithoutNoded, and limits is stallLimits or nil.
func render(sites []site, account account, handler func(site) object, limits object) []byte {
	secure, plain, own, automated := []object{}, []object{challenges(account)}, []object{}, []string{}
	for _, s := range sites {
		match := []object{{"host": []string{s.Host}}}
		plain = append(plain, object{"match": match, "handle": []object{redirectTo(s.Host)}})
		secure = append(secure, caddyRoutes(s, handler)...)
		switch {
		case s.pem != "":
			own = append(own, object{"certificate": s.pem, "key": s.pem})
		case s.usesACME() && !s.waits:
			automated = append(automated, s.Host)
		}
	}
	withTLS := server(":443", secure, limits, "h1", "h2")
	withTLS["tls_connection_policies"] = []object{{}}
	text, _ := json.Marshal(object{ // no value can fail
		"admin": json.RawMessage(project.ProxyAdmin),
		"apps": object{
			"http": object{"grace_period": "1h", "servers": object{"http": server(":80", plain, limits, "h1"), "https": withTLS}},
			"tls": object{
				"certificates": object{"automate": automated, "load_pem": own},
				// The interval suits a private CA whose certificates last only minutes.
				"automation": object{"renew_interval": "10s", "policies": []object{{"issuers": []object{issuer(account)}}}},
			},
		},
	})
	return text
}

// handlersOf returns Caddy's handlers for the requests that arrive with TLS.
func handlersOf(s site, proxy object) (all []object) {
	switch {
	case s.isStopped, s.closed != nil:
		return []object{respond(http.StatusServiceUnavailable)}
	case s.settings.Redirect != "":
		return []object{redirectTo(s.settings.Redirect)}
	case s.isLocked:
		all = append(all, authenticate(s))
	}
	all = append(all, describeVisitor(s, proxy)...)
	if s.settings.StripsPrefix {
		all = append(all, stripPrefix(s.Subpath()))
	}
	return append(all, unavailableAfterWaiting(repeatOnce(proxy)))
}

// findClient sets the variable "client" to the peer's address or, if that is a trusted proxy, to the address that it has
// appended to X-Forwarded-For. The client has written the earlier addresses. Caddy's own trusted_proxies would hold for all sites.
func findClient(trusted []netip.Prefix) object {
	lastAddress := object{"name": "client", "pattern": `(?:^|,)\s*([0-9A-Fa-f:.]+)\s*$`}
	isForwarded := object{"remote_ip": object{"ranges": trusted}, "vars_regexp": object{"{http.request.header.X-Forwarded-For}": lastAddress}}
	return object{"handler": "subroute", "routes": []object{
		{"handle": []object{{"handler": "vars", "client": "{http.request.remote.host}"}}},
		{"match": []object{isForwarded}, "handle": []object{{"handler": "vars", "client": "{http.regexp.client.1}"}}},
	}}
}

func redirectTo(host string) object {
	redirect := respond(http.StatusPermanentRedirect)
	redirect["headers"] = http.Header{"Location": {"https://" + host + "{http.request.uri}"}}
	return redirect
}

func respond(status int) object { return object{"handler": "static_response", "status_code": status} }

func server(address string, routes []object, limits object, protocols ...string) object {
	o := object{
		"listen": []string{address}, "protocols": protocols, "automatic_https": object{"disable": true}, "max_header_bytes": maxHeaderBytes,
		"routes": append(routes, object{"handle": []object{respond(http.StatusNotFound)}}),
	}
	maps.Copy(o, limits)
	return o
}

func forward(s site) object {
	return object{
		"handler": "reverse_proxy",
		// Without "multi", later releases forget the upstreams after a failed connection, and have none while noded is away.
		"dynamic_upstreams": object{"source": "multi", "sources": []object{lookupSite(s)}},
		// A request waits while the only container is replaced or closed. retry_match is for the requests that were already sent, and matches none.
		"load_balancing": object{"try_duration": "20s", "try_interval": "200ms", "retry_match": []object{{"method": []string{}}}},
		// Many servers close an idle connection after two to five seconds, and a request that crosses that is lost.
		"transport":          object{"protocol": "http", "dial_timeout": "2s", "keep_alive": object{"idle_timeout": "1500ms", "max_idle_conns_per_host": 64}},
		"stream_close_delay": "168h", // a reload would close the WebSockets of all projects
	}
}

// repeatOnce sends a GET again that got no response, as from a container that has just stopped. Caddy's own limit on
// retries would also count the attempts to connect, and so end the wait for a container.
func repeatOnce(proxy object) object {
	again := object{"match": []object{{"method": []string{http.MethodGet}, "not": []object{hasWaited()}}}, "handle": []object{proxy}}
	return catch(proxy, again)
}

// unavailableAfterWaiting tells a client to try again if no container has accepted its request.
func unavailableAfterWaiting(handler object) object {
	retryAfter := object{"handler": "headers", "response": object{"set": http.Header{"Retry-After": {"10"}}}}
	return catch(handler, object{"match": []object{hasWaited()}, "handle": []object{retryAfter, fail(strconv.Itoa(http.StatusServiceUnavailable))}})
}

func hasWaited() object {
	return object{"vars_regexp": object{"{http.error.message}": object{"pattern": "^dial |^no upstreams"}}}
}

// catch gives the errors of a handler to a route, and passes on the errors that the route does not match.
func catch(handler, route object) object {
	return object{
		"handler": "subroute",
		"routes":  []object{{"handle": []object{handler}}},
		"errors":  object{"routes": []object{route, {"handle": []object{fail("{http.error.status_code}")}}}},
	}
}

// fail keeps the message of the error that is being handled, for Caddy's log.
func fail(status string) object {
	return object{"handler": "error", "status_code": status, "error": "{http.error.message}"}
}

// forwardWithoutNoded turns to the cluster's DNS while this package has no upstream to offer.
func forwardWithoutNoded(s site) object {
	clusterDNS := hostport.Resolver().String()
	sources := []object{lookupSite(s)}
	if upstream := s.Upstream; registry.CheckName(upstream) == nil { // a deployer has chosen it
		sources = append(sources, lookup("_"+upstream+"._tcp.service.corebox.", clusterDNS))
	}
	o := forward(s)
	o["dynamic_upstreams"] = object{"source": "multi", "sources": sources}
	o["load_balancing"].(object)["selection_policy"] = object{"policy": "first"}
	o["transport"].(object)["resolver"] = object{"addresses": []string{clusterDNS}}
	return o
}

func lookupSite(s site) object {
	if s.isLocked {
		return lookup(lockedLabel+labelOf(s.Route)+upstreamZone, resolverAddress)
	}
	return lookup(labelOf(s.Route)+upstreamZone, resolverAddress)
}

func lookup(name, resolver string) object {
	return object{"source": "srv", "name": name, "refresh": "500ms", "grace_period": "1s", "resolver": object{"addresses": []string{resolver}}}
}

// challenges responds to the ACME challenges of the other proxies (RFC 8555, section 8.3). Caddy does that by itself only
// while it has no challenge of its own for the same name.
func challenges(account account) object {
	response := respond(http.StatusOK)
	response["body"] = "{http.request.uri.path.file}." + account.thumbprint
	response["headers"] = http.Header{"Content-Type": {"text/plain"}}
	return object{"match": []object{{"path_regexp": object{"pattern": `^/\.well-known/acme-challenge/[\w-]+$`}}}, "handle": []object{response}}
}

// issuer has neither TLS-ALPN nor a staging server, for whose challenges another proxy could not respond.
func issuer(account account) object {
	if account.isRehearsal {
		return object{"module": "internal"}
	}
	o := object{
		"module": "acme", "ca": account.Directory, "test_ca": account.Directory, "account_key": account.AccountKey,
		"challenges": object{"distributed": false, "tls-alpn": object{"disabled": true}},
	}
	if account.Roots != "" {
		o["trusted_roots_pem_files"] = []string{project.ProxyRoots}
	}
	return o
}
