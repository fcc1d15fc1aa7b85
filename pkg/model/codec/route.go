package codec

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// A stored route has the settings of its site inside of two strings:
//
//	"upstream":  "shop-web {\"login\":{\"user\":\"team\"},\"prefix\":\"/api\"}"
//	"container": "locked:paths:shop-web-"
//
// No container has such a name, so a proxy that does not know a mark forwards nothing.
const (
	lockedMark = "locked:" // it is never served without a password
	pathsMark  = "paths:"  // it shares its domain by path
)

// siteKeys are the settings in "upstream", in their order. The list is closed, because a proxy of the previous release closes
// a site that has another key there.
var siteKeys = []string{"redirect", "login", "trusted", "opened", "prefix", "strip"}

var (
	// Route is the format of project.Route. Decode fails for settings that Encode would not have written.
	Route = Format{store: storeRoute, load: loadRoute}
	// UnreadableRoute decodes a route without its settings, and keeps their text for Encode.
	UnreadableRoute = Format{store: storeRoute, load: loadUnreadableRoute}
)

// routeNames are the two strings.
type routeNames struct {
	Upstream  string `json:"upstream"`
	Container string `json:"container"`
}

func (n routeNames) setIn(route *object) {
	route.set("upstream", n.Upstream)
	route.set("container", n.Container)
}

func namesOf(route *object) routeNames {
	return routeNames{route.get[string]("upstream"), route.get[string]("container")}
}

// takeSettings leaves only the keys that a stored route may have, and returns the two strings with the settings.
func takeSettings(route *object) routeNames {
	names := namesOf(route)
	var settings object
	for _, key := range siteKeys {
		route.move(key, &settings, key)
	}
	if len(settings.members) > 0 {
		names.Upstream += " " + string(route.encode(settings))
	}
	if settings.has("prefix") {
		names.Container = pathsMark + names.Container
	}
	needsLogin := route.take[bool]("needsLogin")
	if needsLogin || settings.has("login") {
		names.Container = lockedMark + names.Container
	}
	if route.has("unreadable") {
		return route.take[routeNames]("unreadable")
	}
	return names
}

func storeRoute(route *object) { takeSettings(route).setIn(route) }

// takeMarks leaves plain names in a stored route.
func takeMarks(route *object) (stored, plain routeNames, settings string, isLocked bool) {
	stored = namesOf(route)
	for _, key := range slices.Concat(siteKeys, []string{"needsLogin", "unreadable"}) {
		route.delete(key) // the keys of the plain form mean nothing in a stored route
	}
	upstream, settings, _ := strings.Cut(stored.Upstream, " ")
	container, isLocked := strings.CutPrefix(stored.Container, lockedMark)
	plain = routeNames{upstream, strings.TrimPrefix(container, pathsMark)}
	if plain != stored {
		plain.setIn(route)
	}
	return stored, plain, settings, isLocked
}

func loadRoute(route *object) {
	stored, plain, text, isLocked := takeMarks(route)
	if plain == stored { // as for most routes
		return
	}
	var settings object
	if text != "" {
		route.fail(json.Unmarshal([]byte(text), &settings))
	}
	if isLocked && !settings.has("login") {
		route.set("needsLogin", true)
	}
	for _, key := range siteKeys {
		settings.move(key, route, key)
	}
	if takeSettings(route.clone()) != stored {
		route.fail(errors.New("the settings of a route contradict its marks, or have an unknown key"))
	}
}

func loadUnreadableRoute(route *object) {
	stored, _, _, isLocked := takeMarks(route)
	route.set("needsLogin", isLocked)
	route.set("unreadable", stored)
}
