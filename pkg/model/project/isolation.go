package project

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

const (
	// ties are the keys that no second instance has.
	ties = "container_name depends_on deploy dns dns_opt dns_search external_links links logging mac_address networks ports restart scale volumes_from"
	// trialKeys are ALL that an instance on trial keeps, so that a key which Compose adds later grants nothing.
	trialKeys = "cap_drop command configs domainname entrypoint environment extra_hosts group_add healthcheck hostname image init platform " +
		"read_only secrets shm_size stdin_open stop_grace_period stop_signal tmpfs tty ulimits user volumes working_dir"
	// privileges are the other keys that a service may not start without.
	privileges = "device_cgroup_rules devices gpus ipc pid post_start pre_start privileged sysctls use_api_socket userns_mode"
	// harmless are the items of cap_add and security_opt that give a container no more than it has by default.
	harmless = "CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETGID SETPCAP SETUID no-new-privileges no-new-privileges:true no-new-privileges=true"

	trialCPUs      = 1
	trialProcesses = 4096
)

func hasWord(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

// Isolated returns a second instance of a service, which has no network, no named volume, and only these mounts and labels.
func (s Service) Isolated(mounts []VolumeEntry, labels map[string]string) Service {
	s = s.Start() // the instance of a stopped service has to run too
	s = s.without(strings.Fields(ties)...)
	for _, key := range []string{"ipc", "pid"} {
		if strings.HasPrefix(get[string](s, key), servicePrefix) {
			s = s.without(key)
		}
	}
	s.Lock, s.Completes = nil, false
	s.Resources = maps.Clone(s.Resources)
	delete(s.Resources, "networks")
	delete(s.Resources, "volumes")
	s = s.WithVolumeEntries(mounts)
	s = s.with("network_mode", encode("none"))
	return s.with("labels", encode(labels))
}

// Confined returns a service without privileges and with limits, for the trial of a backup. It also returns
// the first key that the service has lost and may need, or "". It comes BEFORE Isolated, whose keys it would remove.
func (s Service) Confined(memory int64) (_ Service, withheld string) {
	s = s.Start()
	s.Settings = Settings{Owners: s.Owners}
	for _, key := range slices.Sorted(maps.Keys(s.Definition)) {
		isWithheld := hasWord(privileges, key)
		switch {
		case key == "cap_add", key == "security_opt":
			all := get[[]string](s, key)
			kept := slices.DeleteFunc(slices.Clone(all), func(item string) bool { return !hasWord(harmless, strings.TrimPrefix(item, "CAP_")) })
			s, isWithheld = s.with(key, encode(kept)), len(kept) < len(all)
		case !hasWord(trialKeys, key):
			s = s.without(key)
		}
		if isWithheld {
			withheld = cmp.Or(withheld, key)
		}
	}
	for key, value := range map[string]int64{"cpus": trialCPUs, "pids_limit": trialProcesses, "mem_limit": memory, "oom_score_adj": 1000} {
		s = s.with(key, encode(value))
	}
	return s, withheld
}

// WithoutChecks returns a service whose health check is disabled, and that runs no hook after its start.
func (s Service) WithoutChecks() Service {
	return s.with("healthcheck", encode(map[string]bool{"disable": true})).without("post_start")
}

// WithoutConfigsAt removes the configs and secrets whose targets match.
func (s Service) WithoutConfigsAt(matches func(target string) bool) Service {
	for _, key := range []string{"configs", "secrets"} {
		if s.has(key) {
			kept := slices.DeleteFunc(get[[]object](s, key), func(item object) bool { return matches(field[string](item, "target")) })
			s = s.with(key, encode(kept))
		}
	}
	return s
}
