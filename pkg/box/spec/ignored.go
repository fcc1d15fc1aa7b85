package spec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
)

// Ignored returns a warning for each setting in in.Config and in.Host, as they were requested,
// that is accepted but has no effect. Docker's client shows them.
func Ignored(in Input) (warnings []string) {
	h := in.Host
	const windows, privileged = "it is for Windows", "the container is privileged"
	shared := h.NetworkMode.IsContainer()
	const sharedNetwork = "the container uses another container's network"
	for _, s := range []struct {
		name    string
		ignored bool
		why     string
	}{
		{"CpuCount", h.CPUCount != 0, windows}, {"CpuPercent", h.CPUPercent != 0, windows},
		{"IOMaximumIOps", h.IOMaximumIOps != 0, windows}, {"IOMaximumBandwidth", h.IOMaximumBandwidth != 0, windows},
		{"Cgroup", h.Cgroup != "", "use CgroupParent"},
		{"MemorySwappiness", in.CgroupV2 && h.MemorySwappiness != nil && *h.MemorySwappiness >= 0, "cgroup v2 has no such setting"},
		{"OomKillDisable", in.CgroupV2 && h.OomKillDisable != nil && *h.OomKillDisable, "cgroup v2 has no such setting"},
		{"CapDrop", h.Privileged && len(h.CapDrop) > 0, privileged},
		{"MaskedPaths", h.Privileged && len(h.MaskedPaths) > 0, privileged}, {"ReadonlyPaths", h.Privileged && len(h.ReadonlyPaths) > 0, privileged},
		{"ShmSize", h.ShmSize != 0 && h.ShmSize != DefaultShm && (h.IpcMode.IsHost() || h.IpcMode.IsContainer() || h.IpcMode.IsNone()), "the container has no /dev/shm of its own"},
		{"Dns", shared && len(h.DNS) > 0, sharedNetwork}, {"DnsSearch", shared && len(h.DNSSearch) > 0, sharedNetwork},
		{"DnsOptions", shared && len(h.DNSOptions) > 0, sharedNetwork}, {"ExtraHosts", shared && len(h.ExtraHosts) > 0, sharedNetwork},
		{"Hostname", shared && in.Config.Hostname != "", sharedNetwork},
		{"Hostname", h.UTSMode.IsHost() && in.Config.Hostname != "", "the container uses the host's UTS namespace"},
	} {
		if s.ignored {
			warnings = append(warnings, fmt.Sprintf("%s is ignored: %s", s.name, s.why))
		}
	}
	for _, option := range h.SecurityOpt {
		name, value, _ := strings.Cut(strings.Replace(option, ":", "=", 1), "=")
		switch {
		case name == "apparmor" && value != unconfined && in.AppArmor == "":
			warnings = append(warnings, fmt.Sprintf("SecurityOpt %s is ignored: the host has no AppArmor", option))
		case name == "label" && value != "disable":
			warnings = append(warnings, fmt.Sprintf("SecurityOpt %s is ignored: SELinux labels are not applied", option))
		case name == "systempaths":
			warnings = append(warnings, fmt.Sprintf("SecurityOpt %s is ignored: use MaskedPaths and ReadonlyPaths", option))
		}
	}
	for key := range h.Annotations {
		if strings.HasPrefix(key, CgroupAnnotation) && !in.CgroupV2 {
			warnings = append(warnings, fmt.Sprintf("Annotation %s is ignored: it needs cgroup v2", key))
		}
	}
	added, _ := normal(h.CapAdd)
	for _, name := range added {
		if !slices.Contains(in.Allowed, name) {
			warnings = append(warnings, fmt.Sprintf("CapAdd %s is ignored: the daemon does not have it", name))
		}
	}
	for _, d := range h.Devices {
		if _, err := mapDevices(d); h.Privileged && (err != nil || d.CgroupPermissions != "" && d.CgroupPermissions != "rwm") {
			warnings = append(warnings, fmt.Sprintf("Devices: %s is not a device, or its permissions are ignored: %s", d.PathOnHost, privileged))
		}
	}
	return append(warnings, ignoredBySystem(h)...)
}

// NotUpdated returns a warning for each resource in an update that cannot be changed.
func NotUpdated(r *container.Resources) (warnings []string) {
	changeable := strings.Fields(`CPUShares Memory NanoCPUs CPUPeriod CPUQuota CPURealtimePeriod CPURealtimeRuntime CpusetCpus CpusetMems MemoryReservation MemorySwap PidsLimit
		BlkioWeight BlkioWeightDevice BlkioDeviceReadBps BlkioDeviceWriteBps BlkioDeviceReadIOps BlkioDeviceWriteIOps`)
	for field, value := range reflect.ValueOf(*r).Fields() {
		if empty := value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0; !empty && !slices.Contains(changeable, field.Name) {
			warnings = append(warnings, field.Name+" is ignored: it cannot be updated")
		}
	}
	return warnings
}

// checkMounts refuses options that do not belong to a mount's type.
func checkMounts(mounts []mount.Mount) error {
	for _, m := range mounts {
		for _, o := range []struct {
			name  string
			given bool
			kind  mount.Type
		}{
			{"BindOptions", isSet(m.BindOptions), mount.TypeBind}, {"VolumeOptions", isSet(m.VolumeOptions), mount.TypeVolume},
			{"ImageOptions", isSet(m.ImageOptions), mount.TypeImage}, {"TmpfsOptions", isSet(m.TmpfsOptions), mount.TypeTmpfs},
			{"ClusterOptions", m.ClusterOptions != nil, mount.TypeCluster},
		} {
			if o.given && m.Type != o.kind {
				return invalid("invalid mount config for type %q: field %s must not be specified", m.Type, o.name)
			}
		}
		if m.Type == mount.TypeTmpfs && m.Source != "" {
			return invalid("invalid mount config for type %q: field Source must not be specified", m.Type)
		}
		if o := m.BindOptions; o != nil && o.Propagation != "" && !slices.Contains(mount.Propagations, o.Propagation) {
			return invalid("invalid mount config for type %q: invalid propagation mode: %s", m.Type, o.Propagation)
		}
		if o := m.TmpfsOptions; o != nil {
			for _, option := range o.Options {
				if text := strings.Join(option, "="); text != "exec" && text != "noexec" {
					return invalid("invalid mount config for type %q: invalid option: %s", m.Type, text)
				}
			}
		}
	}
	return nil
}

func isSet[T any](options *T) bool { return options != nil && !reflect.ValueOf(*options).IsZero() }

// HealthExecAnnotation holds a health check in exec form, as a JSON array. Quadlet units use
// it, because docker's --health-cmd always needs a shell in the image.
const HealthExecAnnotation = "io.corebox.health-exec"

// HealthExec applies HealthExecAnnotation to config.
func HealthExec(config *container.Config, host *container.HostConfig) error {
	text, ok := host.Annotations[HealthExecAnnotation]
	if !ok {
		return nil
	}
	var command []string
	if json.Unmarshal([]byte(text), &command) != nil || len(command) == 0 {
		return invalid(`invalid annotation %s: it must be a list like ["/check", "now"]`, HealthExecAnnotation)
	}
	var check container.HealthConfig
	if config.Healthcheck != nil {
		check = *config.Healthcheck
	}
	check.Test = append([]string{"CMD"}, command...)
	config.Healthcheck = &check
	return nil
}
