package gate

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

const kept = "kept"

// A story is a node before an update, what differs after the reboot, and the gate's decision.
type story struct {
	name          string
	before, after func(*host)
	want          string
}

func tell(t *testing.T, stories []story) {
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			h := newHost(t)
			s.before(h)
			h.reboot(h.capture())
			s.after(h)
			if got := h.outcome(); got != s.want {
				t.Errorf("got  %s\nwant %s", got, s.want)
			}
		})
	}
}

func nothing(*host) {}

func enabled(name, state string) func(*host) { return func(h *host) { h.enable(name, state) } }
func becomes(name, state string) func(*host) { return func(h *host) { h.set(name, state) } }

func TestUnits(t *testing.T) {
	const web, firewall = "web.service", "firewall.service"
	pulledBy := func(property string) func(*host) {
		return func(h *host) {
			h.enable("shop.target", "SubState=active")
			h.set(web, "")
			h.link("shop.target", property, web)
		}
	}
	conditional := func(condition string) func(*host) {
		return func(h *host) {
			h.enable(firewall, exited)
			h.write("/etc/systemd/system/"+firewall, "[Unit]\n"+condition+"\n")
			h.write("/usr/bin/present", "")
		}
	}
	tell(t, []story{
		{"idle node", nothing, nothing, kept},
		{"service runs", enabled(web, ""), nothing, kept},
		{"service fails", enabled(web, ""), becomes(web, failed), "rejected: unit web.service: failed"},
		{"service exits", enabled(web, ""), becomes(web, done), "rejected: unit web.service: inactive, dead"},
		{"service loses its generator", enabled(web, "FragmentPath=/run/systemd/generator/web.service"), becomes(web, notFound), "rejected: unit web.service: not found"},
		{"service keeps crashing", enabled(web, ""), func(h *host) {
			h.tick = func() { h.set(web, fmt.Sprint("ActiveEnterTimestampMonotonic=", h.clock.Microseconds())) }
			h.tick()
		}, "rejected: unit web.service: has not stayed up for 10s"},
		{"service starts late", enabled(web, ""), func(h *host) {
			h.set(web, starting)
			h.at(4*time.Minute, func() { h.set(web, "ActiveState=active") })
		}, kept},
		{"service failed before", enabled(web, failed), nothing, kept},
		{"service crashed long before", enabled(web, "NRestarts=9"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"service was started a moment before", enabled(web, "NRestarts=0 ActiveEnterTimestampMonotonic=3599000000"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"service reloads", enabled(web, ""), becomes(web, "ActiveState=reloading"), kept},
		{"service fails after its condition", enabled(web, ""), becomes(web, failed+" ConditionResult=yes ConditionTimestampMonotonic=9"), "rejected: unit web.service: failed"},
		{"service is never considered", enabled(web, ""), becomes(web, neverRan+" ConditionResult=no"), "rejected: unit web.service: inactive, dead"},
		{"service is no longer pulled in", enabled(web, ""), func(h *host) {
			h.set(web, neverRan)
			h.set(multiUser, "Wants=")
		}, "rejected: unit web.service: inactive, dead"},
		{"service now waits for the gate", enabled(web, ""), func(h *host) {
			h.set(web, neverRan)
			h.link("boot-complete.target", "Before", web)
		}, kept},
		{"service crashed before", enabled(web, "NRestarts=9 ActiveEnterTimestampMonotonic=3599000000"), becomes(web, failed), kept},
		{"service was stopped", enabled(web, stopped), becomes(web, failed), kept},
		{"service was stopped and exited well", enabled(web, stopped+" ExecMainCode=1"), becomes(web, failed), kept},
		{"service is masked since", enabled(web, ""), becomes(web, masked), kept},
		{"started by hand", becomes(web, ""), becomes(web, neverRan), kept},
		{"enabled until the reboot", enabled(web, "UnitFileState=enabled-runtime"), becomes(web, neverRan), kept},
		{"unit file in /run", enabled(web, "FragmentPath=/run/systemd/system/web.service"), becomes(web, notFound), kept},
		{"pulled in by a timer's job", func(h *host) {
			h.enable("backup.timer", "SubState=waiting")
			h.set("backup.service", done+" Wants=tunnel.service")
			h.set("tunnel.service", "WantedBy=backup.service")
		}, becomes("tunnel.service", neverRan), kept},
		{"started by its socket", func(h *host) {
			h.enable("web.socket", "")
			h.set(web, "")
		}, becomes(web, neverRan), kept},
		{"wanted by a target", pulledBy("Wants"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"required by a target", pulledBy("Requires"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"bound to", pulledBy("BindsTo"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"upheld", pulledBy("Upholds"), becomes(web, failed), "rejected: unit web.service: failed"},
		{"only ordered", pulledBy("Before"), becomes(web, failed), kept},

		{"oneshot stays active", enabled(firewall, exited), nothing, kept},
		{"oneshot fails", enabled(firewall, exited), becomes(firewall, failed), "rejected: boot unit firewall.service: failed"},
		{"finished oneshot finishes", enabled(firewall, done), nothing, kept},
		{"finished oneshot fails", enabled(firewall, done), becomes(firewall, failed), "rejected: boot unit firewall.service: failed"},
		{"finished oneshot never starts", enabled(firewall, done), becomes(firewall, "InactiveEnterTimestampMonotonic=0"), "rejected: boot unit firewall.service: inactive, dead"},
		{"oneshot hangs", enabled(firewall, done), becomes(firewall, starting), "rejected: boot unit firewall.service: activating, start"},
		{"oneshot was stopped", enabled(firewall, done+" RemainAfterExit=yes"), becomes(firewall, failed), kept},
		{"oneshot failed before", enabled(firewall, failed+" Type=oneshot"), nothing, kept},
		{"oneshot ends badly", enabled(firewall, done), becomes(firewall, "Result=timeout"), "rejected: boot unit firewall.service: inactive, dead"},
		{"simple unit that was killed", enabled(firewall, done+" Type=simple ExecMainCode=2"), becomes(firewall, failed), kept},
		{"simple unit that is a job", enabled(firewall, done+" Type=simple ExecMainCode=1"), becomes(firewall, failed), "rejected: boot unit firewall.service: failed"},
		{"first boot only", conditional("ConditionFirstBoot=yes"), becomes(firewall, skipped), kept},
		{"leaves a stamp", conditional("ConditionPathExists=!/var/lib/stamp"), becomes(firewall, skipped), kept},
		{"consumes its input", conditional("ConditionPathExists=/usr/bin/present\nConditionPathExists=/var/lib/input"), becomes(firewall, skipped), kept},
		{"needs a file of the operator's", conditional("ConditionPathExists=/usr/local/bin/x"), becomes(firewall, skipped), kept},
		{"needs a file with a specifier", conditional("ConditionPathExists=/dev/%i"), becomes(firewall, skipped), kept},
		{"names a file outside its conditions", conditional("ExecStart=/usr/bin/absent"), becomes(firewall, skipped), kept},
		{"ExecCondition says no", conditional(""), becomes(firewall, neverRan+" Result=exec-condition"), kept},
		{"its program left the image", conditional("ConditionPathExists=/usr/bin/nft"), becomes(firewall, skipped), "rejected: boot unit firewall.service: inactive, dead"},
		{"slow oneshot", func(h *host) {
			h.enable(firewall, exited)
			h.set(multiUser, "ActiveEnterTimestampMonotonic=900000000")
		}, func(h *host) {
			h.set(firewall, starting)
			h.at(20*time.Minute, func() { h.set(firewall, "ActiveState=active") })
		}, kept},
		{"ordered after the gate", func(h *host) {
			h.enable(web, "")
			h.link("boot-complete.target", "Before", web)
			h.link(web, "Before", multiUser)
		}, func(h *host) {
			h.set(web, neverRan)
			h.set(multiUser, neverRan)
		}, kept},

		{"mount fails", func(h *host) {
			h.set(`srv-my\x2ddata.mount`, "SubState=mounted")
			h.link(multiUser, "Requires", `"srv-my\\x2ddata.mount"`)
		}, becomes(`srv-my\x2ddata.mount`, failed), `rejected: boot unit srv-my\x2ddata.mount: failed`},
		{"mount is unmounted", enabled("srv.mount", "SubState=mounted"), becomes("srv.mount", done), "rejected: boot unit srv.mount: inactive, dead"},
		{"mounted by hand", enabled("srv.mount", "FragmentPath="), becomes("srv.mount", notFound), kept},
		{"swap fails", enabled("a.swap", ""), becomes("a.swap", failed), "rejected: boot unit a.swap: failed"},
		{"socket fails", enabled("a.socket", ""), becomes("a.socket", failed), "rejected: boot unit a.socket: failed"},
		{"timer does not start", enabled("a.timer", ""), becomes("a.timer", neverRan), "rejected: boot unit a.timer: inactive, dead"},
		{"timer has elapsed", enabled("a.timer", ""), becomes("a.timer", done), kept},
		{"socket failed before", enabled("a.socket", failed), nothing, kept},
		{"path fails", enabled("a.path", ""), becomes("a.path", failed), "rejected: boot unit a.path: failed"},

		{"image drops a unit", enabled("noded.service", inImage), becomes("noded.service", notFound), kept},
		{"network comes late", enabled("systemd-networkd-wait-online.service", inImage), becomes("systemd-networkd-wait-online.service", failed), kept},
		{"image breaks a unit", enabled("noded.service", inImage), becomes("noded.service", failed), "rejected: system unit noded.service: failed"},
		{"image's unit restarts", enabled("noded.service", inImage), becomes("noded.service", "ActiveState=activating SubState=auto-restart"), "rejected: system unit noded.service: activating, auto-restart"},
		{"image's unit keeps crashing", enabled("noded.service", inImage), func(h *host) {
			h.tick = func() {
				h.set("noded.service", fmt.Sprint("NRestarts=3 ActiveEnterTimestampMonotonic=", h.clock.Microseconds()))
			}
			h.tick()
		}, "rejected: system unit noded.service: has not stayed up for 10s"},
		{"image's unit crashed before", enabled("noded.service", "NRestarts=9 ActiveEnterTimestampMonotonic=3599000000"+inImage), becomes("noded.service", failed), kept},
		{"image's unit failed before", enabled("noded.service", failed+inImage), nothing, kept},
		{"image breaks a job", enabled("job.service", done+inImage), becomes("job.service", failed), "rejected: system unit job.service: failed"},
		{"image breaks the wait for the network", enabled("systemd-networkd-wait-online.service", inImage), becomes("systemd-networkd-wait-online.service", failed+" Result=signal"), "rejected: system unit systemd-networkd-wait-online.service: failed"},
		{"updated was masked before", becomes("updated.service", masked), func(h *host) { h.updaterErr = errors.New("refused") }, kept},
		{"updated failed before", becomes("updated.service", failed), func(h *host) { h.updaterErr = errors.New("refused") }, "rejected: updater: refused"},
		{"updated rested before", becomes("updated.service", done), becomes("updated.service", failed), "rejected: unit updated.service: failed"},
		{"the image before lacks the updater's timer", enabled("updated.timer", inImage), becomes("updated.timer", notFound), kept},
		{"kvd was off before", becomes("kvd.service", neverRan), func(h *host) { h.storeErr = errors.New("refused") }, kept},
		{"boxd was off before", becomes("boxd.service", neverRan), func(h *host) { h.engineErr = errors.New("refused") }, kept},
		{"image masks sshd", nothing, becomes("sshd.service", masked), "rejected: unit sshd.service: inactive, dead"},
		{"image skips updated", nothing, becomes("updated.service", skipped), "rejected: unit updated.service: inactive, dead"},
		{"operator masks kvd", nothing, func(h *host) {
			h.set("kvd.service", masked+" FragmentPath=/etc/systemd/system/kvd.service")
			h.storeErr = errors.New("refused")
		}, kept},
		{"boot hangs", nothing, becomes(multiUser, neverRan), "rejected: unit multi-user.target: inactive, dead"},
		{"boot hung before", becomes(multiUser, neverRan), nothing, kept},
	})
}

func TestContainers(t *testing.T) {
	runs := func(policy container.RestartPolicyMode, health container.HealthStatus) func(*host) {
		return func(h *host) { h.run("app", policy, health) }
	}
	exits := func(h *host) { h.exit("app") }
	sick := func(health container.HealthStatus) func(*host) {
		return func(h *host) {
			h.change("app", func(c *containerState) { c.health = health })
			h.sick["app"] = true
		}
	}
	byUnit := func(install func(h *host, name, changes string), command string) func(*host) {
		return func(h *host) {
			h.run("app", "no", container.Healthy)
			install(h, "app.service", "")
			h.units["app.service"]["ExecStart"] = "{ path=/usr/bin/box ; argv[]=/usr/bin/" + command + " ; ignore_errors=no }"
		}
	}
	ofGroup := func(label, value string) func(*host) {
		return func(h *host) {
			h.run("app", "no", "")
			h.change("app", func(c *containerState) { c.labels = map[string]string{"io.corebox.group": "shop", label: value} })
		}
	}
	const died, unhealthy = "container app: exited with exit code 2", "container app: its health check fails: exit code 1"
	tell(t, []story{
		{"runs", runs("always", ""), nothing, kept},
		{"always", runs("always", ""), exits, "rejected: " + died},
		{"unless-stopped", runs("unless-stopped", ""), exits, "rejected: " + died},
		{"on-failure", runs("on-failure", ""), exits, kept},
		{"no policy", runs("no", ""), exits, kept},
		{"a group's", ofGroup("", ""), exits, "rejected: group " + died},
		{"a group's job", ofGroup("io.corebox.group.completes", "true"), exits, kept},
		{"handed over to a standby", ofGroup("io.corebox.lock", "shop-app"), exits, kept},
		{"docker compose run", ofGroup("com.docker.compose.oneoff", "True"), exits, kept},
		{"lost", runs("always", ""), func(h *host) { clear(h.containers) }, "rejected: container app: missing"},
		{"stopped before", func(h *host) {
			h.run("app", "always", "")
			h.exit("app")
		}, nothing, kept},
		{"keeps crashing", runs("always", ""), func(h *host) { h.change("app", func(c *containerState) { c.age = 0 }) }, "rejected: container app: has not stayed up for 10s"},
		{"crashed before", func(h *host) {
			h.run("app", "always", "")
			h.change("app", func(c *containerState) { c.restarts, c.age = 9, time.Second })
		}, exits, kept},
		{"crashed long before", func(h *host) {
			h.run("app", "always", "")
			h.change("app", func(c *containerState) { c.restarts = 9 })
		}, exits, "rejected: " + died},
		{"started a moment before", func(h *host) {
			h.run("app", "always", "")
			h.change("app", func(c *containerState) { c.age = time.Second })
		}, exits, "rejected: " + died},
		{"only another one is left", runs("always", ""), func(h *host) {
			clear(h.containers)
			h.run("other", "always", "")
		}, "rejected: container app: missing"},
		{"not yet healthy before", func(h *host) {
			h.run("app", "always", container.Starting)
			h.sick["app"] = true
		}, nothing, kept},
		{"unhealthy", runs("always", container.Healthy), sick(container.Unhealthy), "rejected: " + unhealthy},
		{"unhealthy before", runs("always", container.Unhealthy), sick(container.Unhealthy), kept},
		{"drained a moment before", func(h *host) {
			h.run("app", "always", container.Healthy)
			h.sick["app"] = true
		}, sick(container.Unhealthy), kept},
		{"long interval, healthy", runs("always", container.Healthy), runs("always", container.Starting), kept},
		{"long interval, not healthy", runs("always", container.Healthy), sick(container.Starting), "rejected: " + unhealthy},
		{"long interval, never checked before", runs("always", container.Starting), sick(container.Starting), "rejected: " + unhealthy},
		{"long interval, checked too early", runs("always", container.Healthy), runs("always", container.Unhealthy), kept},
		{"long start period", func(h *host) {
			h.run("app", "always", container.Healthy)
			h.change("app", func(c *containerState) { c.startPeriod = 30 * time.Minute })
		}, func(h *host) {
			sick(container.Starting)(h)
			h.at(25*time.Minute, func() { clear(h.sick) })
		}, kept},
		{"Quadlet", byUnit((*host).enable, "box follow app"), sick(container.Unhealthy), "rejected: managed " + unhealthy},
		{"unit written by hand", byUnit((*host).enable, "docker run --name=app image"), exits, "rejected: managed " + died},
		{"unit that attaches", byUnit((*host).enable, "docker container start -a app"), exits, "rejected: managed " + died},
		{"unit that follows another container", byUnit((*host).enable, "box follow app2"), exits, kept},
		{"unit that only looks at it", byUnit((*host).enable, "docker logs -f app"), exits, kept},
		{"unit without arguments", byUnit((*host).enable, "box"), exits, kept},
		{"unit of another program", byUnit((*host).enable, "systemctl start app"), exits, kept},
		{"unit of another container", byUnit((*host).enable, "box run --name app2 image"), exits, kept},
		{"unit that is not enabled", byUnit((*host).set, "box run --name app image"), exits, kept},
		{"engine does not respond", nothing, func(h *host) { h.engineErr = errors.New("EOF") }, "rejected: boxd: EOF"},
		{"engine loses records", nothing, func(h *host) { h.warnings = []string{"cannot read one"} }, "rejected: boxd records: cannot read one"},
	})
}

func TestServices(t *testing.T) {
	declared := func(unit string) func(*host) {
		return func(h *host) {
			h.enable("enabled.service", "")
			h.write(servicesDir+"/db.conf", "PORT=5432")
			h.register(service{Name: "db", ID: "db", Unit: unit, Passing: true})
		}
	}
	registered := func(command string) func(*host) {
		return func(h *host) {
			h.enable("db.service", "")
			h.units["db.service"]["ExecStartPost"] = command
			h.register(service{Name: "db", ID: "db", Unit: "db.service", Passing: true})
		}
	}
	published := func(policy container.RestartPolicyMode, check string) func(*host) {
		return func(h *host) {
			h.run("app", policy, "")
			h.register(service{Name: "www", ID: "app:32768", Check: check, Passing: true})
		}
	}
	fails := func(h *host) {
		v := h.services[0]
		v.Passing, v.Problem = false, "connection refused"
		h.register(v)
	}
	tell(t, []story{
		{"passes", declared(""), nothing, kept},
		{"fails", declared(""), fails, "rejected: service db: connection refused"},
		{"noded is down", declared(""), func(h *host) { require.NoError(h.t, os.Remove(h.root+discoveryFile)) }, "rejected: service db: not registered"},
		{"failed before", func(h *host) {
			declared("")(h)
			fails(h)
		}, nothing, kept},
		{"of an enabled unit", declared("enabled.service"), fails, "rejected: service db: connection refused"},
		{"of a unit started by hand", declared("manual.service"), fails, kept},
		{"registered by its unit", registered("nodectl services register db"), fails, "rejected: service db: connection refused"},
		{"registered by hand", registered(""), fails, kept},
		{"of a container", published("always", "tcp"), fails, "rejected: service www of app: connection refused"},
		{"of a container drained a moment before", func(h *host) {
			published("always", "http")(h)
			h.run("app", "always", container.Healthy)
			h.sick["app"] = true
		}, fails, kept},
		{"of a group's container", func(h *host) {
			published("no", "tcp")(h)
			h.change("app", func(c *containerState) { c.labels = map[string]string{"io.corebox.group": "shop"} })
		}, fails, "rejected: service www of app: connection refused"},
		{"of a unit's container", func(h *host) {
			published("no", "tcp")(h)
			h.enable("app.service", "")
			h.units["app.service"]["ExecStart"] = "box run --name app image"
		}, fails, "rejected: service www of app: connection refused"},
		{"has failed since its last regular check", declared(""), func(h *host) {
			h.checkNow(drainer.Result{Kind: drainer.Service, ID: "db", Problem: "timeout"}, drainer.Result{Kind: "template", ID: "db"})
		}, "rejected: service db: timeout"},
		{"has recovered since its last regular check", declared(""), func(h *host) {
			fails(h)
			h.checkNow(drainer.Result{Kind: drainer.Service, ID: "db"})
		}, kept},
		{"on another random port", published("always", "tcp"), func(h *host) { h.register(service{Name: "www", ID: "app:40000", Passing: true}) }, kept},
		{"of a container that stays down", published("no", "tcp"), fails, kept},
		{"waits for the container's interval", published("always", "container"), fails, kept},
	})
}

func TestChecks(t *testing.T) {
	check := func(text string) func(*host) { return func(h *host) { h.write("/etc/corebox/health.d/shop", text) } }
	tell(t, []story{
		{"passes", check("true"), nothing, kept},
		{"fails", check("true"), check("# Why.\necho oh; false"), "rejected: check shop: exit status 1 (Why.)"},
		{"failed before", check("false"), nothing, kept},
		{"is a script", check("#!/bin/sh\nv=5\ntest x$v != x6"), check("#!/bin/sh\nv=6\ntest x$v != x6"), "rejected: check shop: exit status 1"},
		{"is a script that failed before", check("#!/bin/sh\nv=6\ntest x$v != x6"), nothing, kept},
		{"is dropped", check("true"), check(""), kept},
		{"is new and fails", nothing, check("exit 3"), "rejected: check shop: exit status 3"},
		{"becomes advisory", check("true"), check("# advisory\nfalse"), kept},
		{"is advisory", check("# advisory\ntrue"), check("# advisory\nfalse"), kept},
	})
}

func TestOnlyTheJournalGetsTheOutputOfACheck(t *testing.T) {
	h := newHost(t)
	h.reboot(h.capture())
	h.write("/etc/corebox/health.d/shop", "echo hunter2; false")
	require.ErrorContains(t, h.node().Pass(t.Context(), 0), "the output of check shop: hunter2")
	wantOutcome(t, h, "rejected: check shop: exit status 1")
	progress, _ := ReadProgress(h.root)
	require.Equal(t, "check shop: exit status 1", progress.Reason)
}

func TestOutages(t *testing.T) {
	noQuorum := func(h *host) { h.storeErr = lock.ErrOutage }
	noRepository := func(h *host) { h.repositoryErr = errors.New("503") }
	noAddress := func(h *host) { h.network["IPv4 address"] = result{problem: "missing"} }
	both := func(first, second func(*host)) func(*host) {
		return func(h *host) {
			first(h)
			second(h)
		}
	}
	ends := func(h *host) { h.at(10*time.Minute, func() { h.storeErr, h.repositoryErr = nil, nil }) }
	web := enabled("web.service", "")
	tell(t, []story{
		{"kvd is broken", nothing, func(h *host) { h.storeErr = errors.New("refused") }, "rejected: kvd: refused"},
		{"no quorum", nothing, noQuorum, "postponed: kvd: no quorum"},
		{"no quorum before", noQuorum, nothing, kept},
		{"quorum returns after the deadline", nothing, both(noQuorum, ends), kept},
		{"no quorum, which a workload needs", web, both(noQuorum, becomes("web.service", failed)), "postponed: kvd: no quorum; unit web.service: failed"},
		{"workload recovers after the quorum", web, func(h *host) {
			noQuorum(h)
			h.set("web.service", failed)
			h.at(8*time.Minute, func() {
				h.storeErr = nil
				h.at(11*time.Minute, func() { h.set("web.service", "ActiveState=active SubState=running") })
			})
		}, kept},
		{"workload stays down after the quorum", web, both(both(noQuorum, ends), becomes("web.service", failed)), "postponed: unit web.service: failed"},
		{"no quorum and no sshd", nothing, both(noQuorum, becomes("sshd.service", failed)), "rejected: kvd: no quorum; unit sshd.service: failed"},
		{"no quorum, which hides a broken unit of the image", both(web, enabled("noded.service", inImage)), func(h *host) {
			noQuorum(h)
			h.set("web.service", failed)
			h.set("noded.service", failed)
		}, "rejected: kvd: no quorum; system unit noded.service: failed; unit web.service: failed"},
		{"no quorum for want of an address", nothing, both(noQuorum, noAddress), "rejected: IPv4 address: missing; kvd: no quorum"},
		{"no repository", nothing, noRepository, "postponed: update repository: 503"},
		{"repository returns after the deadline", nothing, both(noRepository, ends), kept},
		{"no repository and a broken workload", web, both(noRepository, becomes("web.service", failed)), "rejected: unit web.service: failed"},
		{"repository was reached earlier in this boot", nothing, both(noRepository, func(h *host) { h.updater.LastCheck = time.Unix(1, 0) }), kept},
		{"no trusted root", nothing, func(h *host) { require.NoError(h.t, os.Remove(h.root+"/etc/corebox/update-root.json")) }, "rejected: update repository: this version has no REPOSITORY or no trusted root"},
		{"updater does not respond", nothing, func(h *host) { h.updaterErr = errors.New("EOF") }, "rejected: updater: EOF"},
	})
}
