package spec

import (
	"cmp"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/base/signame"
)

// Check refuses settings that no container can have. Make finds more, but also needs more.
func Check(config *container.Config, host *container.HostConfig) error {
	if dir := config.WorkingDir; dir != "" && !path.IsAbs(dir) {
		return invalid("the working directory '%s' is invalid, it needs to be an absolute path", dir)
	}
	for _, setting := range config.Env {
		if name, _, _ := strings.Cut(setting, "="); name == "" {
			return invalid("invalid environment variable: %s", setting)
		}
	}
	if _, err := signame.Parse(config.StopSignal); config.StopSignal != "" && err != nil {
		return invalid("invalid signal: %s", config.StopSignal)
	}
	return cmp.Or(checkLog(host.LogConfig.Config), checkLists(&host.Resources), checkRanges(&host.Resources), checkHealth(config.Healthcheck), CheckRestart(host.RestartPolicy, host.AutoRemove), checkModes(host), checkDrivers(host), checkLogOptions(host.LogConfig), checkPlaces(host), checkMounts(host.Mounts))
}

func checkLog(options map[string]string) error {
	if text, ok := options["max-size"]; ok {
		if size, err := units.RAMInBytes(text); err != nil || size <= 0 {
			return invalid("invalid max-size %q of the log: use a size like 10m", text)
		}
	}
	if text, ok := options["max-file"]; ok {
		if n, err := strconv.Atoi(text); err != nil || n < 1 {
			return invalid("invalid max-file %q of the log: it must be 1 or more", text)
		}
	}
	return nil
}

func checkLists(r *container.Resources) error {
	rates := slices.Concat(r.BlkioDeviceReadBps, r.BlkioDeviceWriteBps, r.BlkioDeviceReadIOps, r.BlkioDeviceWriteIOps)
	if slices.Contains(r.Ulimits, nil) || slices.Contains(r.BlkioWeightDevice, nil) || slices.Contains(rates, nil) {
		return invalid("invalid limit: a list contains null")
	}
	return nil
}

func checkHealth(h *container.HealthConfig) error {
	if h == nil {
		return nil
	}
	for _, limit := range []struct {
		name  string
		value time.Duration
	}{{"Interval", h.Interval}, {"Timeout", h.Timeout}, {"StartPeriod", h.StartPeriod}, {"StartInterval", h.StartInterval}} {
		if limit.value != 0 && limit.value < container.MinimumDuration {
			return invalid("%s in Healthcheck cannot be less than %s", limit.name, container.MinimumDuration)
		}
	}
	if h.Retries < 0 {
		return invalid("Retries in Healthcheck cannot be negative")
	}
	return nil
}

// CheckRestart refuses a restart policy that makes no sense, also beside removal at the end.
func CheckRestart(p container.RestartPolicy, autoRemove bool) error {
	const wrong = "invalid restart policy: "
	switch p.Name {
	case "", container.RestartPolicyDisabled, container.RestartPolicyAlways, container.RestartPolicyUnlessStopped:
		if p.MaximumRetryCount != 0 {
			return invalid(wrong + "maximum retry count can only be used with 'on-failure'")
		}
	case container.RestartPolicyOnFailure:
		if p.MaximumRetryCount < 0 {
			return invalid(wrong + "maximum retry count cannot be negative")
		}
	default:
		return invalid(wrong+"unknown policy '%s'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'", p.Name)
	}
	if autoRemove && !p.IsNone() {
		return invalid("can't create 'AutoRemove' container with restart policy")
	}
	return nil
}

func checkModes(host *container.HostConfig) error {
	switch {
	case !host.IpcMode.Valid():
		return invalid("invalid IPC mode: %s", host.IpcMode)
	case !host.PidMode.Valid():
		return invalid("invalid PID mode: %s", host.PidMode)
	case !host.UTSMode.Valid() && !strings.HasPrefix(string(host.UTSMode), "container:"): // which only Kubernetes can ask for
		return invalid("invalid UTS mode: %s", host.UTSMode)
	case !host.CgroupnsMode.Valid():
		return invalid("invalid cgroup namespace mode: %s", host.CgroupnsMode)
	case !host.UsernsMode.Valid() && !strings.HasPrefix(string(host.UsernsMode), "container:"): // which the engine sets
		return invalid("invalid user namespace mode: %s", host.UsernsMode)
	case host.Umask != nil && *host.Umask > 0o777:
		return invalid("invalid Umask: %#o", *host.Umask)
	case host.ShmSize < 0:
		return invalid("SHM size can not be less than 0")
	case host.OomScoreAdj < -1000 || host.OomScoreAdj > 1000:
		return invalid("Invalid value %d, range for oom score adj is [-1000, 1000]", host.OomScoreAdj)
	}
	if _, ok := host.Annotations[""]; ok {
		return invalid("invalid Annotations: the empty string is not permitted as an annotation key")
	}
	return checkPodmanAnnotations(host)
}

// checkDrivers refuses what others would have to do for a container: nobody does it here.
func checkDrivers(host *container.HostConfig) error {
	switch {
	case host.Runtime != "" && host.Runtime != "runc":
		return invalid("unknown or invalid runtime name: %s", host.Runtime)
	case host.VolumeDriver != "" && host.VolumeDriver != "local":
		return invalid("plugin %q not found: the only volume driver is local", host.VolumeDriver)
	case host.LogConfig.Type != "" && !slices.Contains(LogDrivers(), host.LogConfig.Type):
		return invalid("logger: no log driver named '%s' is registered", host.LogConfig.Type)
	case !host.Isolation.IsDefault():
		return invalid("invalid isolation: %q - linux only supports 'default'", host.Isolation)
	}
	return checkDeviceRequests(host.DeviceRequests)
}

// checkPlaces looks at paths, ports and addresses.
func checkPlaces(host *container.HostConfig) error {
	for target := range host.Tmpfs {
		if !path.IsAbs(target) {
			return invalid("invalid mount path: '%s' mount path must be absolute", target)
		}
		if path.Clean(target) == "/" {
			return invalid("invalid specification: destination can't be '/'")
		}
	}
	for port, bindings := range host.PortBindings {
		if !port.IsValid() || port.Num() == 0 {
			return invalid("invalid port specification: %q", port)
		}
		for _, b := range bindings {
			if _, err := network.ParsePortRange(b.HostPort); b.HostPort != "" && err != nil {
				return invalid("invalid port specification: %q", b.HostPort)
			}
		}
	}
	for _, extra := range host.ExtraHosts {
		name, address, _ := strings.Cut(strings.Replace(extra, "=", ":", 1), ":")
		if name == "" || address == "" {
			return invalid("bad format for add-host: %q", extra)
		}
		if _, err := netip.ParseAddr(strings.Trim(address, "[]")); err != nil && address != HostGateway {
			return invalid("invalid IP address in add-host: %q", address)
		}
	}
	return nil
}

// HostGateway stands for the machine's own address in an entry of /etc/hosts.
const HostGateway = "host-gateway"
