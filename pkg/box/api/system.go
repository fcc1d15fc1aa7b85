package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/infokey"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

func (a *API) ping(w http.ResponseWriter, r *http.Request) error {
	w.Header().Set("Cache-Control", "no-cache, no-store, must-revalidate")
	w.Header().Set("Pragma", "no-cache")
	w.Header().Set("Builder-Version", string(a.builderVersion()))
	w.Header().Set("Swarm", string(swarm.LocalNodeStateInactive))
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if r.Method == http.MethodGet {
		w.Write([]byte("OK"))
	}
	return nil
}

func kernel() string {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return ""
	}
	return unix.ByteSliceToString(name.Release[:])
}

func (a *API) version(w http.ResponseWriter, r *http.Request) error {
	v := system.VersionResponse{
		Platform: system.PlatformInfo{Name: "corebox"}, Version: dockerVersion, APIVersion: Newest, MinAPIVersion: Oldest,
		Os: runtime.GOOS, Arch: runtime.GOARCH, GoVersion: runtime.Version(), KernelVersion: kernel(),
	}
	v.Components = []system.ComponentVersion{{Name: "Engine", Version: v.Version, Details: map[string]string{
		"ApiVersion": Newest, "MinAPIVersion": Oldest, "Os": v.Os, "Arch": v.Arch, "GoVersion": v.GoVersion, "KernelVersion": v.KernelVersion, "Experimental": "false",
	}}, {Name: "corebox", Version: version.Version}}
	return reply(w, http.StatusOK, v)
}

func (a *API) info(w http.ResponseWriter, r *http.Request) error {
	var machine unix.Sysinfo_t
	if err := unix.Sysinfo(&machine); err != nil {
		return err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}
	machineID, _ := os.ReadFile("/etc/machine-id") // not every machine has one
	i := system.Info{
		ID: fmt.Sprintf("%.16x", sha256.Sum256(append(machineID, a.Engine.Root()...))), Labels: a.Engine.Labels(), DriverStatus: [][2]string{},
		Name: hostname, Images: a.Engine.Images.Count(), Driver: driver, ServerVersion: dockerVersion, KernelVersion: kernel(), OSType: "linux",
		Architecture: machineName(), NCPU: runtime.NumCPU(), MemTotal: int64(machine.Totalram) * int64(machine.Unit), OperatingSystem: "corebox",
		SystemTime: time.Now().Format(time.RFC3339Nano), LoggingDriver: a.Engine.LogDriver(), CgroupDriver: "cgroupfs", CgroupVersion: engine.CgroupVersion(), LiveRestoreEnabled: true, DockerRootDir: a.shown(a.Engine.Root()), NGoroutines: runtime.NumGoroutine(),
		DefaultRuntime: "runc", Runtimes: map[string]system.RuntimeWithStatus{"runc": {}}, SecurityOptions: securityOptions(r, a.Engine.Security()),
		Plugins:    system.PluginsInfo{Volume: []string{"local"}, Network: []string{"bridge", "host", "ipvlan", "macvlan", "null"}, Log: spec.LogDrivers()},
		InitBinary: "docker-init", IndexServerAddress: "https://index.docker.io/v1/", Swarm: swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive},
		MemoryLimit: true, SwapLimit: true, CPUCfsPeriod: true, CPUCfsQuota: true, CPUShares: true, CPUSet: true, PidsLimit: true, IPv4Forwarding: true, OomKillDisable: engine.CgroupVersion() == "1",
	}
	if !older(r, 49) {
		i.FirewallBackend = &system.FirewallInfo{Driver: "nftables"}
	}
	if a.Engine.Networks != nil {
		i.SystemStatus = [][2]string{{infokey.FreeSubnets, fmt.Sprint(a.Engine.Networks.FreeSubnets())}}
	}
	a.describeProcess(&i)
	devices, warnings := a.Engine.CDIDevices()
	i.CDISpecDirs, i.Warnings = a.Engine.CDIDirs(), slices.Concat(a.Engine.Warnings(), warnings)
	for _, name := range devices {
		i.DiscoveredDevices = append(i.DiscoveredDevices, system.DeviceInfo{Source: "cdi", ID: name})
	}
	usual := registry.IndexInfo{Name: "docker.io", Mirrors: filled(a.Registry.MirrorURLs("docker.io")), Secure: true, Official: true}
	i.RegistryConfig = &registry.ServiceConfig{
		Mirrors: usual.Mirrors, IndexConfigs: map[string]*registry.IndexInfo{usual.Name: &usual},
		InsecureRegistryCIDRs: []netip.Prefix{netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("127.0.0.0/8")},
	}
	for _, host := range a.Registry.Insecure {
		if subnet, err := netip.ParsePrefix(host); err == nil {
			i.RegistryConfig.InsecureRegistryCIDRs = append(i.RegistryConfig.InsecureRegistryCIDRs, subnet)
			continue
		}
		i.RegistryConfig.IndexConfigs[host] = &registry.IndexInfo{Name: host, Mirrors: []string{}}
	}
	for host := range a.Registry.OtherMirrors {
		secure := i.RegistryConfig.IndexConfigs[host] == nil
		i.RegistryConfig.IndexConfigs[host] = &registry.IndexInfo{Name: host, Mirrors: a.Registry.MirrorURLs(host), Secure: secure}
	}
	for _, c := range a.Engine.List() {
		i.Containers++
		switch r := c.Record(); {
		case r.Status == container.StatePaused:
			i.ContainersPaused++
		case r.Running():
			i.ContainersRunning++
		default:
			i.ContainersStopped++
		}
	}
	if older(r, 50) {
		return reply(w, http.StatusOK, struct { // dockerd has these always false
			system.Info
			BridgeNfIptables  bool
			BridgeNfIP6tables bool `json:"BridgeNfIp6tables"`
		}{Info: i})
	}
	return reply(w, http.StatusOK, i)
}

func machineName() string {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return runtime.GOARCH
	}
	return unix.ByteSliceToString(name.Machine[:])
}

// parseTime reads seconds since 1970, with a fraction, or RFC 3339, of which the zone and all after
// the date may be missing. "" is the zero time.
func parseTime(text string) (time.Time, error) {
	if text == "" || text == "0" {
		return time.Time{}, nil
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15", time.DateOnly} {
		for _, zone := range []string{"Z07:00", ""} {
			if t, err := time.ParseInLocation(layout+zone, text, time.Local); err == nil {
				return t, nil
			}
		}
	}
	whole, part, _ := strings.Cut(text, ".")
	seconds, wholeErr := strconv.ParseInt(whole, 10, 64)
	nanoseconds, partErr := strconv.ParseInt((part + "000000000")[:9], 10, 64)
	if wholeErr != nil || partErr != nil {
		return time.Time{}, invalid("invalid time %q", text)
	}
	return time.Unix(seconds, nanoseconds), nil
}

func (a *API) events(w http.ResponseWriter, r *http.Request) error {
	since, err := parseTime(r.FormValue("since"))
	if err != nil {
		return err
	}
	until, err := parseTime(r.FormValue("until"))
	if err != nil {
		return err
	}
	known := []string{"type", "event", "image", "label", "scope"}
	for _, kind := range actors() {
		known = append(known, string(kind))
	}
	wanted, err := parseFilters(r, known...)
	if err != nil {
		return err
	}
	from := since
	if since.IsZero() {
		from = time.Now()
	}
	past, next, end := a.Engine.Events.Listen(from)
	defer end()
	if isTraefik(r) {
		gone := a.Engine.NoteProxy()
		defer gone()
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	out := json.NewEncoder(flushed(w))
	flushed(w).control.Flush()
	show := func(m events.Message) error {
		if isTraefik(r) {
			m = forTraefik(m)
		}
		if !wanted.event(m) {
			return nil
		}
		return out.Encode(newEvent(m))
	}
	for _, m := range past {
		isLater := !until.IsZero() && m.TimeNano > until.UnixNano()
		if isLater || show(m) != nil {
			return nil
		}
	}
	var over <-chan time.Time
	if !until.IsZero() {
		over = time.After(time.Until(until))
	}
	for {
		select {
		case m, ok := <-next:
			if !ok || show(m) != nil {
				return nil
			}
		case <-over:
			return nil
		case <-r.Context().Done():
			return nil
		}
	}
}
