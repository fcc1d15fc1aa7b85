package gate

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	webUnit    = "web.service"
	webFile    = unitsDir + "/" + webUnit
	webLink    = unitsDir + "/multi-user.target.wants/" + webUnit
	webQuadlet = "/etc/containers/systemd/web.container"
	undoLog    = "/var/lib/corebox/config/undo.json"
	unwanted   = neverRan + " WantedBy="
)

func all(steps ...func(*host)) func(*host) {
	return func(h *host) {
		for _, step := range steps {
			step(h)
		}
	}
}

func writes(name, text string) func(*host) { return func(h *host) { h.write(name, text) } }

func deletes(name string) func(*host) {
	return func(h *host) { require.NoError(h.t, os.Remove(filepath.Join(h.root, name))) }
}

func tries(file string) func(*host) { return writes(undoLog, `[{"path": "`+file+`"}]`) }

func later(uptime time.Duration, change func(*host)) func(*host) {
	return func(h *host) { h.at(uptime, func() { change(h) }) }
}

func installsWeb(h *host) {
	h.enable(webUnit, "")
	h.write(webFile, "[Service]")
	h.write(webLink, "")
}

// installsQuadlet adds a unit, its container, and that container's service.
func installsQuadlet(h *host) {
	h.enable(webUnit, "FragmentPath=/run/systemd/generator/web.service SourcePath="+webQuadlet)
	h.units[webUnit]["ExecStart"] = "box run --name web image"
	h.write(webQuadlet, "[Container]\n")
	h.run("web", "no", "")
	h.register(service{Name: "www", ID: "web:80", Passing: true})
}

func losesContainers(h *host) {
	clear(h.containers)
	h.register()
}

func TestARemovedUnitIsNotMissed(t *testing.T) {
	const lost, idle = "rejected: unit web.service: not found", "rejected: unit web.service: inactive, dead"
	gone := becomes(webUnit, notFound)
	withHelper := func(property, from, to string) func(*host) {
		return all(installsWeb, func(h *host) {
			h.set("helper.service", "")
			h.write(unitsDir+"/helper.service", "")
			h.link(from, property, to)
		})
	}
	pulls, requires := withHelper("Wants", webUnit, "helper.service"), withHelper("Requires", webUnit, "helper.service")
	const sshdLink = "/systemd/system/multi-user.target.wants/sshd.service"
	tell(t, []story{
		{"removed", installsWeb, all(deletes(webFile), deletes(webLink), gone), kept},
		{"removed while the gate runs", installsWeb, all(becomes(webUnit, failed), later(time.Minute, all(deletes(webFile), gone))), kept},
		{"lost", installsWeb, gone, lost},
		{"disabled", installsWeb, all(deletes(webLink), becomes(webUnit, unwanted)), kept},
		{"enabled, and not pulled in", installsWeb, becomes(webUnit, unwanted), idle},
		{"edited, and fails", installsWeb, all(writes(webFile, "other"), becomes(webUnit, failed)), "rejected: unit web.service: failed"},
		{"stopped", installsWeb, becomes(webUnit, stopped), kept},
		{"stopped, and exits well", installsWeb, becomes(webUnit, stopped+" ExecMainCode=1 Restart=always"), kept},
		{"exits by itself", installsWeb, becomes(webUnit, stopped+" ExecMainCode=1"), idle},
		{"what pulled it in is disabled", pulls, all(deletes(webLink), becomes(webUnit, unwanted), becomes("helper.service", neverRan)), kept},
		{"what it requires is removed", requires, all(deletes(unitsDir+"/helper.service"), becomes(webUnit, neverRan), becomes("helper.service", notFound)), kept},
		{"what it only wants is removed", pulls, all(deletes(unitsDir+"/helper.service"), becomes(webUnit, neverRan), becomes("helper.service", notFound)), idle},
		{"Quadlet is removed", installsQuadlet, all(deletes(webQuadlet), gone, losesContainers), kept},
		{"Quadlet is masked", installsQuadlet, all(becomes(webUnit, masked), losesContainers), kept},
		{"Quadlet is not generated", installsQuadlet, all(gone, losesContainers), lost},
		{"Quadlet is edited, and not generated", installsQuadlet, all(writes(webQuadlet, "other"), gone, losesContainers), lost},
		{"Quadlet renames its unit", installsQuadlet, all(writes(webQuadlet, "\nServiceName=shop\n"), gone, losesContainers), kept},
		{"Quadlet renames its container", installsQuadlet, all(writes(webQuadlet, "other"), losesContainers), kept},
		{"Quadlet loses its container", installsQuadlet, losesContainers, "rejected: managed container web: missing; service www of web: not registered"},
		{"sshd is disabled", nothing, all(writes(etc.Default.Upper()+sshdLink, ""), becomes("sshd.service", unwanted)), kept},
		{"the image no longer enables sshd", nothing, becomes("sshd.service", unwanted), "rejected: unit sshd.service: inactive, dead"},
		{"sshd is stopped", nothing, becomes("sshd.service", stopped), "rejected: unit sshd.service: inactive, dead"},
	})
}

func TestARemovedContainerIsNotMissed(t *testing.T) {
	const name = "shop-web-2"
	assigns := func(definition project.Definition) func(*host) {
		return func(h *host) {
			part, err := json.Marshal(project.Service{Name: "web", Definition: definition})
			require.NoError(h.t, err)
			h.write(path.Join(project.DataDir, "shop/parts/1"), string(project.Pack(part)))
			h.write(project.AssignmentPath("shop"), `{"services": [{"name": "web", "part": "1"}], "document": "`+h.clock.String()+`"}`)
		}
	}
	scales := func(replicas string) func(*host) { return assigns(project.Definition{"scale": []byte(replicas)}) }
	runsAs := func(name string) func(*host) {
		return func(h *host) {
			h.run(name, "always", "")
			h.change(name, func(c *containerState) {
				c.labels = map[string]string{project.GroupLabel: "shop", condition.ServiceLabel: "web", condition.NumberLabel: "2"}
			})
		}
	}
	deployed := all(scales("2"), runsAs(name), func(h *host) { h.register(service{Name: "www", ID: name + ":80", Passing: true}) })
	exits := func(h *host) {
		h.exit(name)
		h.register()
	}
	local := projectdir.Local{Root: "/", Group: "shop"}
	byHand := func(h *host) { h.run(name, "always", "") }
	onRequest := func(h *host) { h.stopped = []string{name} }
	const missing, died = "rejected: container shop-web-2: missing", "rejected: container shop-web-2: exited with exit code 2"
	const unregistered = "; service www of shop-web-2: not registered"
	tell(t, []story{
		{"the project is removed", deployed, all(deletes(project.AssignmentPath("shop")), losesContainers), kept},
		{"the service is removed", deployed, all(writes(project.AssignmentPath("shop"), "{}"), losesContainers), kept},
		{"scaled down", deployed, all(scales("1"), losesContainers), kept},
		{"stopped by a revision", deployed, all(scales("0"), exits), kept},
		{"stopped by the operator", deployed, all(writes(local.StopMark("web", "2"), ""), exits), kept},
		{"held for a move", deployed, all(writes(local.Path(project.HoldFile), `{"services": ["web"]}`), exits), kept},
		{"renamed", deployed, all(scales("2"), losesContainers, runsAs("other")), kept},
		{"lost", deployed, losesContainers, missing + unregistered},
		{"lost after a revision", deployed, all(scales("3"), losesContainers), missing},
		{"stopped by its group", deployed, all(onRequest, exits), died + unregistered},
		{"its assignment cannot be read", deployed, all(writes(project.AssignmentPath("shop"), "{"), losesContainers), missing},
		{"docker rm", byHand, all(onRequest, losesContainers), kept},
		{"docker stop", byHand, all(onRequest, exits), kept},
		{"docker kill -s HUP, and unhealthy", byHand, all(onRequest, func(h *host) {
			h.run(name, "always", container.Unhealthy)
			h.sick[name] = true
		}), "rejected: container shop-web-2: its health check fails: exit code 1"},
	})
}

func TestTheEngineTellsWhatWasStopped(t *testing.T) {
	var history string
	for _, e := range [][2]string{{"stop", "a"}, {"stop", "restarted"}, {"start", "restarted"}, {"die", "crashed"}, {"destroy", "b"}} {
		history += `{"Type": "container", "Action": "` + e[0] + `", "Actor": {"Attributes": {"name": "` + e[1] + `"}}}` + "\n"
	}
	history += `{"Type": "network", "Action": "destroy", "Actor": {"Attributes": {"name": "net"}}}`
	state, err := mockEngine(t, map[string]string{"/containers/json": "[]", "/info": "{}", "/events": history}).state(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b"}, state.stopped)
}

func TestARemovedServiceOrAddressIsNotMissed(t *testing.T) {
	const file, card = servicesDir + "/db.conf", networkDir + "/10-card.network"
	declared := all(installsWeb, writes(file, ""), func(h *host) { h.register(service{Name: "db", ID: "db", Unit: webUnit, Passing: true}) })
	refuses := func(h *host) { h.register(service{Name: "db", ID: "db", Unit: webUnit, Problem: "refused"}) }
	dualStack := func(h *host) { h.network["IPv6 address"] = result{} }
	loses := func(name string) func(*host) { return func(h *host) { h.network[name] = result{problem: "missing"} } }
	tell(t, []story{
		{"service is removed", declared, all(deletes(file), losesContainers), kept},
		{"service is lost", declared, losesContainers, "rejected: service db: not registered"},
		{"service's unit is disabled", declared, all(deletes(webLink), becomes(webUnit, unwanted), refuses), kept},
		{"service is edited, and fails", declared, all(writes(file, "other"), refuses), "rejected: service db: refused"},
		{"check is removed", writes(checksDir+"/shop", "true"), deletes(checksDir + "/shop"), kept},
		{"IPv6 is turned off", dualStack, all(writes(card, ""), loses("IPv6 address")), kept},
		{"IPv6 is lost", all(dualStack, writes(card, "")), loses("IPv6 address"), "rejected: IPv6 address: missing"},
		{"the last address is lost after an edit", nothing, all(writes(card, ""), loses("IPv4 address")), "rejected: IPv4 address: missing"},
	})
}

func TestAConfigOnTrialDoesNotFailTheRelease(t *testing.T) {
	const check = checksDir + "/shop"
	breaks, recovers := becomes(webUnit, failed), becomes(webUnit, "ActiveState=active")
	tell(t, []story{
		{"it adds a check", nothing, all(tries(check), writes(check, "exit 1")), kept},
		{"it changes a unit", installsWeb, all(tries(webFile), breaks), kept},
		{"it breaks a unit by another file, and is reverted late", installsWeb, all(tries("/etc/web.conf"), breaks, later(8*time.Minute, all(deletes(undoLog), recovers))), kept},
		{"it may have broken a unit, and does not end", installsWeb, all(tries("/etc/web.conf"), breaks), "postponed: unit web.service: failed"},
		{"the unit still fails after the revert", installsWeb, all(tries(webFile), breaks, later(time.Minute, deletes(undoLog))), "rejected: unit web.service: failed"},
	})
}

func TestARebootDoesNotMissWhatWasRemoved(t *testing.T) {
	h := newHost(t)
	installsQuadlet(h)
	text, err := json.Marshal(h.capture()) // the baseline travels through the client
	require.NoError(t, err)
	var b Baseline
	require.NoError(t, json.Unmarshal(text, &b))
	all(becomes(webUnit, notFound), losesContainers)(h)
	require.ErrorContains(t, h.node().Compare(t.Context(), b), "not found")
	deletes(webQuadlet)(h)
	require.NoError(t, h.node().Compare(t.Context(), b))
	b.Origins = nil
	require.ErrorContains(t, h.node().Compare(t.Context(), b), "not found", "a baseline without origins excuses nothing")
}
