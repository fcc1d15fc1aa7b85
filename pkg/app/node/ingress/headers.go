package ingress

import (
	"net/http"
	"strings"
)

// This file decides what a service is told about its visitor. Applications believe these headers when they come from their
// proxy, so a visitor must not be able to write them.

// claimedHeaders are dropped from every request, because a trusted proxy passes on the headers that it does not know.
func claimedHeaders() []string {
	all := []string{
		"X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Protocol", "X-Forwarded-Scheme", "X-Forwarded-Server", "X-Forwarded-Ssl", "X-Forwarded-Uri",
		"X_Forwarded*", "X-Forwarded_*",
	}
	for _, name := range []string{
		"Forwarded", "Forwarded-For", "X-Forwarded", "X-Original-Forwarded-For", "X-Real-IP", "Client-IP", "X-Client-IP", "True-Client-IP",
		"X-Cluster-Client-IP", "X-Originating-IP", "X-Remote-IP", "X-Remote-Addr", "X-ProxyUser-IP", "Proxy-Client-IP", "WL-Proxy-Client-IP",
		"Fastly-Client-IP", "Fly-Client-IP", "X-Envoy-External-Address", "X-Azure-ClientIP", "X-Appengine-User-IP",
		"X-Scheme", "X-Original-URL", "X-Rewrite-URL", // by which some frameworks serve another path than the proxy has routed
		"Proxy", // CGI turns it into HTTP_PROXY
	} {
		all = append(all, aliasesOf(name)...)
	}
	return append(all, aliasesOf("CF-Connecting-IP")[1:]...) // a trusted proxy may send the name itself
}

// aliasesOf returns a header's name, and then each spelling with underscores, which CGI and its heirs read as hyphens.
func aliasesOf(name string) (all []string) {
	first, rest, hasHyphen := strings.Cut(name, "-")
	if !hasHyphen {
		return []string{name}
	}
	for _, end := range aliasesOf(rest) {
		all = append(all, first+"-"+end, first+"_"+end)
	}
	return all
}

// vouchedHeaders are kept if a trusted proxy has sent them. X-Forwarded-User is an example.
func vouchedHeaders() []string {
	return []string{"X-Forwarded-*", "CF-Connecting-IP", "CF-Connecting-IPv6", "CF-Pseudo-IPv4"}
}

// describeVisitor returns the handlers that come before a site's proxy, and sets the headers that the proxy adds.
// Caddy itself sets X-Forwarded-Proto and X-Forwarded-Host.
func describeVisitor(s site, proxy object) (all []object) {
	client, dropVouched := "{http.request.remote.host}", dropHeaders(vouchedHeaders())
	if trusted := s.settings.Trusted; len(trusted) > 0 {
		client = "{http.vars.client}"
		isStranger := object{"not": []object{{"remote_ip": object{"ranges": trusted}}}}
		dropVouched = object{"handler": "subroute", "routes": []object{{"match": []object{isStranger}, "handle": []object{dropVouched}}}}
		all = append(all, findClient(trusted))
	}
	added := http.Header{"X-Forwarded-For": {client}, "X-Real-Ip": {client}}
	if s.settings.StripsPrefix {
		added.Set("X-Forwarded-Prefix", s.settings.Prefix)
	}
	proxy["headers"] = object{"request": object{"set": added}}
	return append(all, dropVouched, dropHeaders(claimedHeaders()))
}

func dropHeaders(names []string) object {
	return object{"handler": "headers", "request": object{"delete": names}}
}
