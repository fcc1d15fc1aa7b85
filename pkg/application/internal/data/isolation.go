package data

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	discovery "github.com/corebox-os/corebox/pkg/cluster/service"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file defines a second instance of a service, which can reach neither its data nor its clients.

const (
	// initScripts is where the images of databases look for what to run on an empty volume.
	initScripts = "/docker-entrypoint-initdb.d"

	// ties are the keys that no second instance has.
	ties = "container_name depends_on deploy dns dns_opt dns_search external_links links logging mac_address networks ports restart scale volumes_from"
	// trialKeys are ALL that one on trial keeps, so that a key which Compose adds later grants nothing.
	trialKeys = "cap_drop command configs domainname entrypoint environment extra_hosts group_add healthcheck hostname image init platform " +
		"read_only secrets shm_size stdin_open stop_grace_period stop_signal tmpfs tty ulimits user volumes working_dir " + project.OwnersKey
	// privileges are the other keys that a service may not start without.
	privileges = "device_cgroup_rules devices gpus ipc pid post_start pre_start privileged sysctls use_api_socket userns_mode"
	// harmless are the items of cap_add and security_opt that give a container no more than it has by default.
	harmless = "CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETGID SETPCAP SETUID no-new-privileges no-new-privileges:true no-new-privileges=true"

	trialCPUs      = 1
	trialProcesses = 4096
)

// A setup says what a second instance gets.
type setup struct {
	arrivals  []arrival
	hasData   bool // in their staged paths, except for those that are empty. Otherwise it starts empty
	isServer  bool // package database tells when it is ready, so it gets no health check
	skipsInit bool
	isTrial   bool
	memory    int64  // the limit of a trial
	suffix    string // of its project's name, if another instance runs at the same time
}

func (u setup) fills(a arrival) bool { return u.hasData && !a.isEmpty }

// isolate also returns the first thing that only a trial withholds from the service, or "".
func (u setup) isolate(s project.Service, group string) (_ project.Service, withheld string) {
	s = s.Start() // the instance of a stopped service has to run too
	s.Definition, s.Resources, s.Lock, s.Completes = maps.Clone(s.Definition), maps.Clone(s.Resources), nil, false
	for _, key := range slices.Sorted(maps.Keys(s.Definition)) {
		if u.isTrial && (key == "cap_add" || key == "security_opt") {
			all := spec.Field[[]string](s.Definition, key)
			kept := state.Without(all, func(item string) bool { return !hasWord(harmless, strings.TrimPrefix(item, "CAP_")) })
			s.Definition[key] = spec.Encode(kept)
			if len(kept) < len(all) {
				withheld = cmp.Or(withheld, key)
			}
			continue
		}
		if u.skipsInit && (key == "configs" || key == "secrets") {
			isScript := func(item spec.Object) bool { return spec.IsBelow(initScripts, spec.Field[string](item, "target")) }
			s.Definition[key] = spec.Encode(slices.DeleteFunc(spec.Field[[]spec.Object](s.Definition, key), isScript))
		}
		joinsAnother := (key == "ipc" || key == "pid") && strings.HasPrefix(spec.Field[string](s.Definition, key), types.ServicePrefix)
		if hasWord(ties, key) || joinsAnother || u.isTrial && !hasWord(trialKeys, key) {
			delete(s.Definition, key)
		}
		if u.isTrial && hasWord(privileges, key) {
			withheld = cmp.Or(withheld, key)
		}
	}
	delete(s.Resources, "networks")
	mounts, lacking := u.mounts(spec.Decode(s))
	delete(s.Resources, "volumes")
	s.Definition["volumes"] = spec.Encode(mounts)
	s.Definition["network_mode"] = spec.Encode("none")
	s.Definition["labels"] = spec.Encode(map[string]string{operationLabel: group, discovery.LabelPrefix + "ignore": "true", "traefik.enable": "false"})
	if u.isServer {
		s.Definition["healthcheck"] = spec.Encode(map[string]bool{"disable": true})
		delete(s.Definition, "post_start")
	}
	if u.isTrial {
		for key, value := range map[string]int64{"cpus": trialCPUs, "pids_limit": trialProcesses, "mem_limit": u.memory, "oom_score_adj": 1000} {
			s.Definition[key] = spec.Encode(value)
		}
	}
	return s, cmp.Or(withheld, lacking)
}

func hasWord(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

func (u setup) mounts(s spec.Service) (entries []spec.Object, withheld string) {
	entries = []spec.Object{}
	add := func(kind, source, target string) {
		entry := spec.Object{"type": spec.Encode(kind), "target": spec.Encode(target)}
		if source != "" {
			entry["source"] = spec.Encode(source)
		}
		entries = append(entries, entry)
	}
	if u.skipsInit {
		add(types.VolumeTypeTmpfs, "", initScripts)
	}
	for _, a := range u.arrivals {
		isMasked := u.skipsInit && spec.IsBelow(initScripts, a.Target)
		if u.fills(a) && !isMasked {
			add(types.VolumeTypeBind, a.staged, a.Target)
		}
	}
	for _, entry := range spec.Field[[]spec.Object](s.Definition, "volumes") {
		kind, source, target := spec.Field[string](entry, "type"), spec.Field[string](entry, "source"), path.Clean(spec.Field[string](entry, "target"))
		at := slices.IndexFunc(u.arrivals, func(a arrival) bool { return a.Target == target })
		isVolume := kind == types.VolumeTypeVolume
		isDirOfNode := path.IsAbs(source) || isVolume && s.Volume(source).BoundPath() != ""
		switch {
		case at >= 0 && u.fills(u.arrivals[at]), u.skipsInit && spec.IsBelow(initScripts, target):
		case at >= 0 && isDirOfNode:
			add(types.VolumeTypeBind, u.arrivals[at].staged, target)
		case isVolume: // the engine gives it the image's owner and files
			add(kind, "", target)
		case !isDirOfNode: // it gets its own copy of the project's files
			entries = append(entries, entry)
		case u.isServer && !spec.Field[bool](entry, "read_only") && !isOtherThanDir(source): // for its logs or its socket
			add(types.VolumeTypeTmpfs, "", target)
		case !u.isTrial:
			entry["read_only"] = spec.Encode(true)
			entries = append(entries, entry)
		case source != "/etc/localtime" && source != "/etc/timezone":
			withheld = cmp.Or(withheld, source)
		}
	}
	return entries, withheld
}
