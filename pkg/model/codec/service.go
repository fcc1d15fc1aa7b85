package codec

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
)

// A stored service has its settings inside its Compose definition, each under a key of its own that begins with x-corebox.
// Compose ignores such keys, and every release keeps them, whereas the previous release refuses a new key beside the definition.

const (
	extension = "x-corebox"
	// needsKey lists the settings of a service that a reader must know. See CheckNeeds.
	needsKey = extension + "-needs"
)

// A Setting is a row in the table of a service's settings.
type Setting struct {
	Key      string // of its field in the plain form
	Name     string // for a plan in which it has changed
	Restarts Restart
	// Needs is the ability without which a node would ignore it, or 0 if that does no harm.
	Needs int
	// IsInOutline lets a node see it when it previews a plan. It must then have no hidden value.
	IsInOutline bool
}

// A Restart says which containers a change of a setting replaces. Each value includes the values before it.
type Restart int

// The values of a Restart. A released row must keep its value, because digests depend on it.
const (
	Nothing    Restart = iota
	Dependents         // those of the services that depend on the service with "restart: true"
	Containers         // those of the service
)

// StoredKey returns the key that the setting has in a stored definition.
func (s Setting) StoredKey() string {
	if s.Key == "tasks" {
		return extension
	}
	return extension + "-" + s.Key
}

// Service returns the format of a service that can have these settings.
func Service(settings []Setting) Format {
	return Format{
		store: func(o *object) { storeService(o, settings) },
		load:  func(o *object) { loadService(o, settings) },
	}
}

// A mapping is a part of a Compose definition. Its keys are stored in sorted order.
type mapping = map[string]jsontext.Value

func storeService(o *object, settings []Setting) {
	storePassword(o)
	storeStop(o)
	definition, needs := o.get[mapping]("definition"), o.take[[]string]("needs")
	if definition == nil {
		definition = mapping{}
	}
	for _, s := range settings {
		if !o.has(s.Key) {
			continue
		}
		definition[s.StoredKey()] = o.take[jsontext.Value](s.Key)
		if s.Needs > 0 {
			needs = append(needs, s.Key)
		}
	}
	if len(needs) > 0 {
		definition[needsKey] = o.encode(needs)
	}
	if len(definition) > 0 {
		o.set("definition", definition)
	}
}

func loadService(o *object, settings []Setting) {
	stored := o.get[*object]("definition")
	definition := cmp.Or(stored, &object{})
	needs := append(o.take[[]string]("needs"), definition.take[[]string](needsKey)...)
	for _, s := range settings {
		o.delete(s.Key)
		definition.move(s.StoredKey(), o, s.Key)
		needs = slices.DeleteFunc(needs, func(key string) bool { return key == s.Key })
	}
	if len(needs) > 0 {
		o.set("needs", needs)
	}
	o.set("definition", stored) // which stays null if it was
	loadPassword(o)
	loadStop(o)
}

// storePassword copies the password of a service's sites into each of its routes.
func storePassword(o *object) {
	password, routes := o.take[jsontext.Value]("password"), o.get[[]object]("https")
	if password == nil || routes == nil {
		return
	}
	for i := range routes {
		routes[i].set("password", password)
	}
	o.set("https", routes)
}

// loadPassword takes the password out of EACH route, because everybody can read the routes of a revision.
func loadPassword(o *object) {
	o.delete("password")
	routes := o.get[[]object]("https")
	for i := range slices.Backward(routes) {
		routes[i].move("password", o, "password")
	}
	if routes != nil {
		o.set("https", routes)
	}
}

// storeStop puts the tasks that a stopped service had among the keys that its definition had.
func storeStop(o *object) {
	if stop := o.get[object]("stopped"); stop.has("tasks") {
		keys := stop.get[object]("keys")
		stop.move("tasks", &keys, extension)
		stop.set("keys", keys)
		o.set("stopped", stop)
	}
}

func loadStop(o *object) {
	if stop := o.get[object]("stopped"); stop.has("keys") {
		keys := stop.get[object]("keys")
		keys.move(extension, &stop, "tasks")
		stop.set("keys", keys)
		o.set("stopped", stop)
	}
}
