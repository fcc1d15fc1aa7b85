package spec

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// minMemory is the smallest limit of memory in bytes with which a container can start.
const minMemory = 6 << 20

// Resources returns limits in the runtime's words. v2 says that the machine has the unified
// cgroup hierarchy, which has no swappiness and cannot do without the OOM killer.
func Resources(r *container.Resources, v2 bool) (*specs.LinuxResources, error) {
	if r.Memory != 0 && r.Memory < minMemory {
		return nil, invalid("Minimum memory limit allowed is 6MB")
	}
	return PodResources(r, v2)
}

// PodResources is Resources without Docker's minimum for memory, which Kubernetes does not have.
func PodResources(r *container.Resources, v2 bool) (*specs.LinuxResources, error) {
	if err := checkLists(r); err != nil {
		return nil, err
	}
	if r.MemorySwap > 0 && r.Memory == 0 {
		return nil, invalid("You should always set the Memory limit when using Memoryswap limit, see usage")
	}
	if r.MemorySwap > 0 && r.MemorySwap < r.Memory {
		return nil, invalid("Minimum memoryswap limit should be larger than memory limit, see usage")
	}
	if r.CPUShares < 0 {
		return nil, invalid("invalid CPU shares (%d): value must be a positive integer", r.CPUShares)
	}
	if r.NanoCPUs > 0 && (r.CPUPeriod > 0 || r.CPUQuota > 0) {
		return nil, invalid("Conflicting options: Nano CPUs and CPU Period cannot both be set")
	}
	cpu := &specs.LinuxCPU{Cpus: r.CpusetCpus, Mems: r.CpusetMems}
	if r.CPUShares != 0 {
		cpu.Shares = new(uint64(max(r.CPUShares, 2)))
	}
	period, quota := uint64(r.CPUPeriod), r.CPUQuota
	if r.NanoCPUs > 0 {
		const usual = 100_000 // microseconds
		period, quota = usual, r.NanoCPUs*usual/1e9
	}
	if period != 0 {
		cpu.Period = &period
	}
	if quota != 0 {
		cpu.Quota = &quota
	}
	if r.CPURealtimePeriod != 0 {
		cpu.RealtimePeriod = new(uint64(r.CPURealtimePeriod))
	}
	if r.CPURealtimeRuntime != 0 {
		cpu.RealtimeRuntime = &r.CPURealtimeRuntime
	}
	memory := &specs.LinuxMemory{}
	if r.Memory > 0 {
		swap := r.MemorySwap
		if swap == 0 {
			swap = 2 * r.Memory // as much again, as Docker has it
		}
		memory.Limit, memory.Swap = &r.Memory, &swap
	}
	if r.MemoryReservation > 0 {
		memory.Reservation = &r.MemoryReservation
	}
	if !v2 {
		memory.DisableOOMKiller = r.OomKillDisable
		if r.MemorySwappiness != nil && *r.MemorySwappiness >= 0 {
			memory.Swappiness = new(uint64(*r.MemorySwappiness))
		}
	}
	resources := &specs.LinuxResources{CPU: cpu, Memory: memory}
	if r.PidsLimit != nil {
		limit := *r.PidsLimit
		if limit <= 0 {
			limit = -1 // none
		}
		resources.Pids = &specs.LinuxPids{Limit: &limit}
	}
	var err error
	resources.BlockIO, err = blockIO(r)
	return resources, err
}

func blockIO(r *container.Resources) (*specs.LinuxBlockIO, error) {
	io := &specs.LinuxBlockIO{}
	if r.BlkioWeight != 0 {
		if r.BlkioWeight < 10 || r.BlkioWeight > 1000 {
			return nil, invalid("Range of blkio weight is from 10 to 1000")
		}
		io.Weight = &r.BlkioWeight
	}
	for _, limit := range []struct {
		from []*blkiodev.ThrottleDevice
		to   *[]specs.LinuxThrottleDevice
	}{
		{r.BlkioDeviceReadBps, &io.ThrottleReadBpsDevice}, {r.BlkioDeviceWriteBps, &io.ThrottleWriteBpsDevice},
		{r.BlkioDeviceReadIOps, &io.ThrottleReadIOPSDevice}, {r.BlkioDeviceWriteIOps, &io.ThrottleWriteIOPSDevice},
	} {
		for _, d := range limit.from {
			major, minor, err := number(d.Path)
			if err != nil {
				return nil, err
			}
			throttle := specs.LinuxThrottleDevice{Rate: d.Rate}
			throttle.Major, throttle.Minor = major, minor
			*limit.to = append(*limit.to, throttle)
		}
	}
	for _, d := range r.BlkioWeightDevice {
		major, minor, err := number(d.Path)
		if err != nil {
			return nil, err
		}
		weight := specs.LinuxWeightDevice{Weight: &d.Weight}
		weight.Major, weight.Minor = major, minor
		io.WeightDevice = append(io.WeightDevice, weight)
	}
	return io, nil
}

// number returns the numbers of a device file.
func number(path string) (major, minor int64, err error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil {
		return 0, 0, invalid("cannot use the device %s: %v", path, err)
	}
	return int64(unix.Major(info.Rdev)), int64(unix.Minor(info.Rdev)), nil
}

func rlimits(ulimits []*container.Ulimit) (list []specs.POSIXRlimit, err error) {
	for _, u := range ulimits {
		if u.Soft > u.Hard && u.Hard != -1 {
			return nil, invalid("ulimit soft limit must be less than or equal to hard limit: %d > %d", u.Soft, u.Hard)
		}
		list = append(list, specs.POSIXRlimit{Type: "RLIMIT_" + strings.ToUpper(u.Name), Soft: uint64(u.Soft), Hard: uint64(u.Hard)})
	}
	return list, nil
}

// devices adds the device files that were asked for, and the right to use them.
func devices(s *specs.Spec, host *container.HostConfig) error {
	rules := []specs.LinuxDeviceCgroup{{Allow: false, Access: "rwm"}}
	for _, d := range host.Devices {
		access := cmp.Or(d.CgroupPermissions, "rwm")
		if strings.Trim(access, "rwm") != "" {
			return invalid("invalid device mode: %s", access)
		}
		found, err := mapDevices(d)
		if err != nil && host.Privileged { // it has all devices anyway; see Ignored
			continue
		}
		if err != nil {
			return invalid("error gathering device information while adding custom device %q: %v", d.PathOnHost, err)
		}
		for _, device := range found {
			s.Linux.Devices = append(s.Linux.Devices, device)
			rules = append(rules, specs.LinuxDeviceCgroup{Allow: true, Type: device.Type, Major: &device.Major, Minor: &device.Minor, Access: access})
		}
	}
	for _, rule := range host.DeviceCgroupRules {
		parsed, err := parseRule(rule)
		if err != nil {
			return err
		}
		rules = append(rules, parsed)
	}
	if host.Privileged {
		s.Linux.Resources.Devices = []specs.LinuxDeviceCgroup{{Allow: true, Access: "rwm"}}
		return hostDevices(s)
	}
	s.Linux.Resources.Devices = rules
	return nil
}

func describe(path string) (*specs.LinuxDevice, error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil {
		return nil, err
	}
	kind := "c"
	switch info.Mode & unix.S_IFMT {
	case unix.S_IFCHR:
	case unix.S_IFBLK:
		kind = "b"
	default:
		return nil, fmt.Errorf("not a device node")
	}
	mode := os.FileMode(info.Mode & 0o777)
	return &specs.LinuxDevice{
		Path: path, Type: kind, Major: int64(unix.Major(info.Rdev)), Minor: int64(unix.Minor(info.Rdev)), FileMode: &mode, UID: &info.Uid, GID: &info.Gid,
	}, nil
}

// hostDevices adds the files of the machine's devices, but for terminals and the like, of
// which the container has its own.
func hostDevices(s *specs.Spec) error {
	return filepath.WalkDir("/dev", func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was pulled out just now
		}
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{"/dev/pts", "/dev/shm", "/dev/mqueue"}, path) {
			return fs.SkipDir
		}
		if entry.Type()&fs.ModeDevice == 0 || path == "/dev/console" || path == "/dev/ptmx" {
			return nil
		}
		mapped := slices.ContainsFunc(s.Linux.Devices, func(d specs.LinuxDevice) bool { return d.Path == path })
		if device, err := describe(path); err == nil && !mapped {
			s.Linux.Devices = append(s.Linux.Devices, *device)
		}
		return nil
	})
}

// parseRule reads "c 1:3 mr"; a * is any number.
func parseRule(rule string) (r specs.LinuxDeviceCgroup, err error) {
	fields := strings.Fields(rule)
	if len(fields) != 3 || !strings.Contains("abc", fields[0]) || strings.Trim(fields[2], "rwm") != "" {
		return r, invalid("invalid device cgroup rule format: '%s'", rule)
	}
	r = specs.LinuxDeviceCgroup{Allow: true, Type: fields[0], Access: fields[2]}
	major, minor, _ := strings.Cut(fields[1], ":")
	for _, part := range []struct {
		text string
		to   **int64
	}{{major, &r.Major}, {minor, &r.Minor}} {
		if part.text == "*" {
			continue
		}
		n, err := strconv.ParseInt(part.text, 10, 64)
		if err != nil {
			return r, invalid("invalid device cgroup rule format: '%s'", rule)
		}
		*part.to = &n
	}
	return r, nil
}
