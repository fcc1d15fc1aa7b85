//go:build full

package calls

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A generator chooses calls. It keeps the objects few, so that calls meet each other's.
type generator struct {
	*rand.Rand
	now     state
	gone    map[string][]string // the last symbols and names of each kind that were removed
	symbols int
	donors  []string // the containers whose mounts others may inherit
	pending string   // the next call

	imageMounts bool // which Debian's dockerd lacks
	aims        bool // see plugged; the recording was made without it
	rootBinds   bool // which dockerd does not count as use
}

func (g *generator) see(next state) {
	if g.gone == nil {
		g.gone = map[string][]string{}
	}
	for _, kind := range []string{"container", "volume", "image", "network"} {
		for _, what := range g.now.all(kind) {
			if !next.has(kind, what) {
				g.gone[kind] = append(g.gone[kind], what)
			}
		}
		g.gone[kind] = g.gone[kind][max(0, len(g.gone[kind])-3):]
	}
	g.now = next
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func (g *generator) pick(from ...string) string {
	if len(from) == 0 {
		return ""
	}
	return from[g.IntN(len(from))]
}

func (g *generator) symbol(kind string) string {
	g.symbols++
	return fmt.Sprint(kind, g.symbols)
}

type choice struct {
	weight int
	call   func() string
}

func (g *generator) choose(choices []choice) string {
	sum := 0
	for _, c := range choices {
		sum += c.weight
	}
	n := g.IntN(sum)
	for _, c := range choices {
		if n < c.weight {
			return c.call()
		}
		n -= c.weight
	}
	panic("the weights have changed")
}

// below returns weight while there are fewer than limit objects of a kind.
func (g *generator) below(kind string, limit, weight int) int {
	if len(g.now.all(kind)) < limit {
		return weight
	}
	return 0
}

// uses are the calls that add objects, or begin to use them.
func (g *generator) uses() []choice {
	return []choice{
		{g.below("container", 7, 260), g.createContainer},
		{110, func() string { return "POST /containers/" + g.container() + "/start" }},
		{g.below("volume", 8, 50), g.createVolume},
		{g.below("image", 1, 1000) + g.below("image", 3, 15), func() string { return "LOAD " + g.symbol("i") + " " + g.tag() }},
		{40, func() string {
			repository, tag, _ := strings.Cut(g.tag(), ":")
			return "POST /images/" + g.image() + "/tag?repo=" + repository + "&tag=" + tag
		}},
		{g.below("image", 5, 15), func() string {
			return "POST /commit?pause=0&container=" + g.container() + "&changes=LABEL+i=" + g.symbol("i") + g.pick("", "&repo=one", "&repo=made")
		}},
		{g.below("network", 3, 25), func() string {
			return fmt.Sprintf(`POST /networks/create {"Labels":{"n":%q%s},"Name":%q}`, g.symbol("n"), g.keep(), g.networkName())
		}},
		{20 * min(1, len(g.now.all("network"))), func() string { // dockerd connects a stopped container to a network that does not exist
			return fmt.Sprintf(`POST /networks/%s/connect {"Container":%q}`, g.pick(g.now.all("network")...), cmp.Or(g.plugged(), g.container()))
		}},
		{25, func() string { return "POST /containers/" + g.container() + "/rename?name=" + g.containerName() }},
	}
}

// removals are the calls that must spare what is in use.
func (g *generator) removals() []choice {
	return []choice{
		{130, func() string { return "DELETE /containers/" + g.container() + g.pick("", "?v=1", "?v=1") }},
		{15, func() string { return "POST /containers/prune" + g.filters() }},
		{70, func() string { return "DELETE /volumes/" + g.volume() + g.pick("", "?force=1") }},
		{50, func() string {
			return "POST " + g.pick("", "", "", "/v1.41") + "/volumes/prune" + g.filters()
		}},
		{20, func() string { return `POST /volumes/prune?filters={"all":["true"]}` }},
		{35, func() string { return "DELETE /images/" + g.image() + g.pick("", "", "?noprune=1") }},
		{15, func() string { return "POST /images/prune" + g.pick("", `?filters={"dangling":["false"]}`) }},
		{15, func() string { return "DELETE /networks/" + g.network() }},
		{12, func() string { return "POST /networks/prune" + g.filters() }},
	}
}

// stops are the calls that end containers.
func (g *generator) stops() []choice {
	return []choice{
		{70, func() string { return "DELETE /containers/" + g.container() + g.pick("?force=1", "?force=1&v=1") }},
		{30, func() string { return "POST /containers/" + g.container() + g.pick("/stop?t=0", "/kill") }},
	}
}

func (g *generator) next() string {
	if call := g.pending; call != "" {
		g.pending = ""
		return call
	}
	return g.choose(slices.Concat(g.uses(), g.removals(), g.stops(), g.others(), []choice{{3, g.restart}}))
}

// others are the calls that change an object in use.
func (g *generator) others() []choice {
	return []choice{
		{15, func() string { return "DELETE /images/" + g.image() + "?force=1" }},
		{10, func() string {
			if c := g.plugged(); c != "" {
				return fmt.Sprintf(`POST /networks/%s/disconnect {"Container":%q}`, cmp.Or(g.pick(g.now.facts("container", c, "network")...), "none"), c)
			}
			return fmt.Sprintf(`POST /networks/%s/disconnect {"Container":%q}`, g.network(), g.container())
		}},
		{10, func() string {
			return "PUT /containers/" + g.container() + "/archive?path=" + g.pick("/a", "/b", "/data") + " " + g.symbol("text")
		}},
		{8, func() string { return "POST /containers/" + g.container() + "/restart?t=0" }},
	}
}

// restart first renames a container whose name is another's full ID. dockerd would not load the other again.
func (g *generator) restart() string {
	restart := "RESTART " + g.pick("TERM", "KILL")
	for _, c := range g.now.all("container") {
		if g.now.has("container", g.now.fact("container", c, "name")) {
			return "POST /containers/" + c + "/rename?name=" + g.symbol("name")
		}
	}
	return restart
}

func (g *generator) keep() string { return g.pick("", "", `,"keep":"yes"`) }

func (g *generator) filters() string {
	return g.pick("", "", `?filters={"label":["keep"]}`, `?filters={"label!":["keep=yes"]}`)
}

// some returns an object of a kind: mostly one that exists, and otherwise one that did.
func (g *generator) some(kind string) string {
	if g.chance(5) {
		return cmp.Or(g.pick(g.gone[kind]...), "missing")
	}
	return cmp.Or(g.pick(g.now.all(kind)...), "missing")
}

// spell returns an ID, a prefix of it, or something that only looks like it.
func (g *generator) spell(symbol string) string {
	return strings.Replace(symbol, ">", g.pick(">", ">", ">", ">", ">", ":12>", ":12>", ":12>", ":8>", ":63>", ":upper>"), 1)
}

// nameOrID returns one of the ways to refer to an object.
func (g *generator) nameOrID(kind, fact string) string {
	symbol := g.some(kind)
	if name := g.pick(g.now.facts(kind, symbol, fact)...); name != "" && g.chance(50) {
		return name
	}
	return g.spell(symbol)
}

func (g *generator) container() string { return g.nameOrID("container", "name") }
func (g *generator) network() string   { return g.nameOrID("network", "name") }

// plugged returns a container whose networks can be changed, or "". Few can, so chance seldom hits one.
func (g *generator) plugged() string {
	if !g.aims {
		return ""
	}
	return g.pick(slices.DeleteFunc(g.now.all("container"), func(c string) bool { return g.now.fact("container", c, "network") == "host" })...)
}

func (g *generator) image() string {
	image := g.nameOrID("image", "tag")
	if strings.HasPrefix(image, "<") {
		return g.pick("", "sha256:") + image
	}
	return g.pick(image, image, strings.TrimSuffix(image, ":latest"), "docker.io/library/"+image)
}

func (g *generator) tag() string {
	return g.pick("one:latest", "one:v1", "two:latest", "deadbeef:latest")
}

func (g *generator) containerName() string {
	if other := g.some("container"); g.chance(12) {
		return g.pick(other, strings.Replace(other, ">", ":12>", 1))
	}
	return g.pick("db", "DB", "web", "deadbeef", g.symbol("name"), g.symbol("name"), g.symbol("name"), g.symbol("name"))
}

// networkName avoids the name of a network that was removed from under a stopped container. boxd starts
// that container on the new network, and dockerd not at all.
func (g *generator) networkName() string {
	name := g.pick("front", "back", "deadbeef")
	if len(g.now.users("network", name)) > 0 {
		return fmt.Sprint(name, g.symbols)
	}
	return name
}

func (g *generator) volumeName() string { return g.pick("data", "Data", "logs", "deadbeef", longName) }

func (g *generator) volume() string {
	if g.chance(25) {
		return g.volumeName()
	}
	if volume := g.some("volume"); g.chance(95) {
		return volume
	}
	return g.some("container") // whose ID is a valid name
}

func (g *generator) createVolume() string {
	settings := g.pick("", `,"Name":"`+g.volumeName()+`"`, `,"Name":"`+g.volumeName()+`"`)
	if g.chance(10) && !g.now.has("volume", "bound") {
		settings = `,"Name":"bound","DriverOpts":{"type":"none","o":"bind","device":"<bind>"}`
	}
	return fmt.Sprintf(`POST /volumes/create {"Labels":{"v":%q%s}%s}`, g.symbol("v"), g.keep(), settings)
}

// createContainer makes a job, which appends to a file in each of its mounts and exits, or a service.
func (g *generator) createContainer() string {
	symbol, job, autoRemove := g.symbol("c"), g.chance(65), g.chance(30)
	command := `["/bin/busybox","sleep","100000"]`
	if job {
		command = `["/bin/busybox","sh","-c","for d in /a /b /data; do echo ` + symbol + ` >>$d/log; done; true"]`
	}
	var m mounts
	for _, target := range []string{"/a", "/b", "/data"} {
		if g.chance(45) {
			g.mount(&m, target)
		}
	}
	if g.rootBinds && g.chance(40) {
		m.binds = append(m.binds, `"<root>/`+g.pathInRoot()+":"+rootTarget+g.pick("", ":ro")+`"`)
		g.pending = "POST /containers/<" + symbol + ">/start"
	}
	// dockerd takes an inherited tmpfs for a volume, lists a volume that Tmpfs hides, and counts most
	// inherited volumes as unused until they have been mounted. So an heir is plain, and starts at once.
	plain := len(m.tmpfs) == 0 && !strings.Contains(fmt.Sprint(m.mounts), "tmpfs") && !strings.Contains(fmt.Sprint(m.mounts), "Subpath")
	if plain {
		g.donors = append(g.donors, "<"+symbol+">")
	}
	if plain && g.chance(25) {
		m.donors = append(m.donors, `"`+g.donor(fmt.Sprint(m))+g.pick("", "", ":ro")+`"`)
		g.pending = "POST /containers/<" + symbol + ">/start"
	}
	network := "host" // of the daemon's own namespace, and the cheapest
	if networks := g.now.all("network"); len(networks) > 0 && len(m.donors) == 0 && g.chance(25) {
		network = g.now.fact("network", g.pick(networks...), "name")
	}
	list := func(items []string) string { return strings.Join(items, ",") }
	return fmt.Sprintf(`POST /containers/create?name=%s {"Labels":{"c":%q,"job":"%t","rm":"%t"%s},"Image":%q,"Cmd":%s,"Volumes":{%s},`+
		`"HostConfig":{"AutoRemove":%[4]t,"NetworkMode":%[9]q,"Binds":[%s],"Mounts":[%s],"Tmpfs":{%s},"VolumesFrom":[%s]}}`,
		g.containerName(), symbol, job, autoRemove, g.keep(), g.image(), command, list(m.volumes),
		network, list(m.binds), list(m.mounts), list(m.tmpfs), list(m.donors))
}

// rootTarget is where a container has a directory of the data root.
const rootTarget = "/host"

// pathInRoot returns a path that dockerd or boxd has, or one beside those.
func (g *generator) pathInRoot() string {
	if g.chance(60) {
		return "volumes/" + g.volume() + g.pick("/_data", "/_data", "/_data/", "/_data/sub", "", "/volume.json")
	}
	return g.pick("", "overlay2", "overlay2/l", "engine-id", "image", "containers", "containers/logs", "volumes", "volumes/metadata.db",
		"images/layers/own", "build/own", "network/files", "plugins")
}

// kindOf returns a call's route, such as "POST containers/start", or the first word of another step.
func kindOf(call string) string {
	verb, rest, _ := strings.Cut(call, " ")
	if !strings.HasPrefix(rest, "/") {
		return verb
	}
	path := rest[:strings.IndexAny(rest+" ", "? ")]
	parts := strings.Split(strings.TrimPrefix(path, "/v1.41"), "/")[1:]
	if verb == "DELETE" || len(parts) == 1 {
		return verb + " " + parts[0]
	}
	return verb + " " + parts[0] + "/" + parts[len(parts)-1]
}

// donor avoids giving an heir a volume twice: if one of the mounts is overridden, dockerd counts the volume as unused.
func (g *generator) donor(own string) string {
	fitting := slices.DeleteFunc(g.now.all("container"), func(c string) bool {
		volumes := g.now.facts("container", c, "volume")
		twice := len(slices.Compact(slices.Clone(volumes))) < len(volumes)
		shared := slices.ContainsFunc(volumes, func(volume string) bool { return strings.Contains(own, `"`+volume) })
		return twice || shared || !slices.Contains(g.donors, c)
	})
	return cmp.Or(g.pick(fitting...), "nobody")
}

// mounts holds the JSON of each way to ask for one.
type mounts struct {
	volumes, binds, mounts, tmpfs, donors []string
	named                                 []string // the volumes among them
}

// options turns copying off if the container has the volume already. dockerd would fill it from either path, by chance.
func (m *mounts) options(volume, chosen, noCopy string) string {
	if slices.Contains(m.named, volume) {
		return noCopy
	}
	m.named = append(m.named, volume)
	return chosen
}

func (g *generator) mount(m *mounts, target string) {
	target += g.pick("", "", "", "/")
	long := func(kind, more string) {
		m.mounts = append(m.mounts, fmt.Sprintf(`{"Type":%q,"Target":%q%s}`, kind, target, more))
	}
	switch n := g.IntN(100); {
	case n < 15:
		m.volumes = append(m.volumes, `"`+target+`":{}`)
	case n < 22:
		m.binds = append(m.binds, `"`+target+`"`)
	case n < 55:
		volume := g.volume()
		m.binds = append(m.binds, `"`+volume+":"+target+m.options(volume, g.pick("", "", ":ro", ":nocopy"), ":nocopy")+`"`)
	case n < 65:
		long("volume", g.pick("", `,"VolumeOptions":{"Labels":{"keep":"yes"}}`))
	case n < 85:
		const noCopy = `,"VolumeOptions":{"NoCopy":true}`
		volume := g.volume()
		long("volume", `,"Source":"`+volume+`"`+m.options(volume, g.pick("", "", `,"ReadOnly":true`, noCopy, `,"VolumeOptions":{"Subpath":"sub"}`), noCopy))
	case n < 88:
		m.binds = append(m.binds, `"<bind>:`+target+`"`)
	case n < 91:
		long("bind", `,"Source":"<bind>"`)
	case n < 94: // with a slash, dockerd also makes the volume that the image declares there, and hides it
		m.tmpfs = append(m.tmpfs, `"`+strings.TrimSuffix(target, "/")+`":""`)
	case n < 97 && g.imageMounts:
		long("image", `,"Source":"`+g.image()+`"`)
	default:
		long("tmpfs", "")
	}
}
