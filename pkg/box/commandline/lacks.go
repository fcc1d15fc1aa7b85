package commandline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const useQuadlet = "use a .container file in /etc/containers/systemd"

// A replacement says what does the work of verbs or options, which are separated by spaces.
type replacement struct{ names, hint string }

func hintFor(name string, all []replacement) string {
	return lists.First(all, func(r replacement) bool { return slices.Contains(strings.Fields(r.names), name) }).hint
}

// lackingVerb explains a verb such as "pod" or "container exists".
func lackingVerb(client, verb string) error {
	_, below, isNested := strings.Cut(verb, " ")
	hint := hintFor(verb, []replacement{
		{"pod", "there are no pods; put the containers on one network"},
		{"kube play", "use a Compose file, or 'nodectl kubernetes enable'"},
		{"generate quadlet", useQuadlet + ", or 'box unit NAME'"},
		{"auto-update", "Pull=newer in a .container file updates the image at each start"},
		{"healthcheck", "boxd runs the health checks, and 'box inspect' shows them"},
		{"unshare machine", "there are no rootless containers or machines"},
		{"mount unmount umount", "use 'box cp' or 'box export'"},
		{"secret", "use 'nodectl secret'"},
		{"stack service swarm node config", "corebox has no Swarm mode; see docs/migrating/from-swarm.md"},
		{"plugin", "boxd has no plugins"},
	})
	if isNested {
		hint = hintFor(below, []replacement{
			{"exists", "use inspect, which fails if there is no such object"},
			{"service", "boxd serves Docker's API on /run/docker.sock"},
			{"trust sign", "write /etc/containers/policy.json"},
			{"checkpoint restore", "use 'box migrate'"},
		})
	}
	switch {
	case hint != "":
		return fmt.Errorf("there is no '%s %s': %s", client, verb, hint)
	case isNested:
		return fmt.Errorf("there is no '%s %.60s'", client, verb)
	}
	return UnknownVerbError{verb}
}

func lackingOption(name string) string {
	hint := hintFor(name, []replacement{
		{"--replace", "run 'rm --force NAME' first"},
		{"--ignore", "'rm --force' ignores a missing container, and so does '-' before a unit's command"},
		{"--sdnotify --cgroups --conmon-pidfile", useQuadlet},
		{"--pod --pod-id-file", "put the containers on one network"},
		{"--secret", "use Secret= in a .container file"},
		{"--uidmap --gidmap --subuidname --subgidname", "use userns-remap in daemon.json"},
		{"--tls-verify --cert-dir", "use insecure-registries in daemon.json, or /etc/docker/certs.d"},
		{"--authfile --creds", "use 'login', or AuthFile= in a .container file"},
		{"--tz", "set the variable TZ"},
		{"--arch --os --variant", "use --platform"},
		{"--systemd", "use 'box launch'"},
	})
	if hint == "" {
		return fmt.Sprintf("%.40s", name)
	}
	return name + " (" + hint + ")"
}

// lackingValues returns the values of a new container's options that boxd would refuse.
func lackingValues(options []Option) (lacks []string) {
	for _, o := range options {
		if hint := valueHint(o); hint != "" && !strings.ContainsAny(o.Value, "$%") {
			lacks = append(lacks, fmt.Sprintf("%s=%.80s (%s)", o.Name, o.Value, hint))
		}
	}
	return lacks
}

func valueHint(o Option) string {
	isAmong := func(value, list string) bool { return slices.Contains(strings.Fields(list), value) }
	parts := strings.Split(o.Value, ":")
	switch o.Name {
	case "--userns":
		if o.Value != "" && o.Value != "host" {
			return "use host, or userns-remap in daemon.json"
		}
	case "--network", "--net":
		if isAmong(parts[0], "pasta slirp4netns ns") {
			return "use host, bridge or the name of a network"
		}
	case "--pull":
		if !isAmong(o.Value, "always missing never") {
			return "use always, missing or never"
		}
	case "--log-driver":
		if o.Value != "" && !isAmong(o.Value, "json-file local journald syslog fluentd none") {
			return "use json-file, local, journald, syslog, fluentd or none"
		}
	case "--volume", "-v":
		isPodmans := func(mode string) bool {
			return isAmong(mode, "U O idmap copy noexec nosuid nodev exec suid dev bind rbind")
		}
		if len(parts) == 3 && slices.ContainsFunc(strings.Split(parts[2], ","), isPodmans) {
			return "the options are ro, rw, z, Z, nocopy and the propagation modes"
		}
		if strings.HasSuffix(parts[0], "/podman/podman.sock") {
			return "the engine's socket is /run/docker.sock, and has Docker's API"
		}
	}
	return ""
}
