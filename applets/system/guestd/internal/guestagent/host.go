package guestagent

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

// Local returns the agent of the node that this process runs on.
func Local() *Agent { return &Agent{root: "/", mounts: mountinfo.Self, run: run} }

func run(command ...string) error {
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command[0], err, bytes.TrimSpace(output))
	}
	return nil
}

type networkInterface struct {
	Name            string      `json:"name"`
	HardwareAddress string      `json:"hardware-address"`
	Addresses       []address   `json:"ip-addresses,omitempty"`
	Statistics      *statistics `json:"statistics,omitempty"`
}

type address struct {
	Address string `json:"ip-address"`
	Type    string `json:"ip-address-type"`
	Prefix  int    `json:"prefix"`
}

type statistics struct {
	RxBytes   uint64 `json:"rx-bytes"`
	RxPackets uint64 `json:"rx-packets"`
	RxErrors  uint64 `json:"rx-errs"`
	RxDropped uint64 `json:"rx-dropped"`
	TxBytes   uint64 `json:"tx-bytes"`
	TxPackets uint64 `json:"tx-packets"`
	TxErrors  uint64 `json:"tx-errs"`
	TxDropped uint64 `json:"tx-dropped"`
}

func interfaces(none) ([]networkInterface, error) {
	// A list that containers have changed meanwhile is still a good answer.
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("cannot list the addresses: %w", err)
	}
	list := []networkInterface{}
	for _, link := range links {
		list = append(list, describe(link.Attrs(), addresses))
	}
	return list, nil
}

func describe(link *netlink.LinkAttrs, all []netlink.Addr) networkInterface {
	i := networkInterface{Name: link.Name, HardwareAddress: "00:00:00:00:00:00"}
	if len(link.HardwareAddr) > 0 {
		i.HardwareAddress = link.HardwareAddr.String()
	}
	if s := link.Statistics; s != nil {
		i.Statistics = &statistics{s.RxBytes, s.RxPackets, s.RxErrors, s.RxDropped, s.TxBytes, s.TxPackets, s.TxErrors, s.TxDropped}
	}
	for _, a := range all {
		if a.LinkIndex != link.Index {
			continue
		}
		family := "ipv6"
		if a.IP.To4() != nil {
			family = "ipv4"
		}
		prefix, _ := a.Mask.Size()
		i.Addresses = append(i.Addresses, address{a.IP.String(), family, prefix})
	}
	return i
}

type hostNameResult struct {
	Name string `json:"host-name"`
}

func hostName(none) (hostNameResult, error) {
	name, err := os.Hostname()
	return hostNameResult{name}, err
}

type osInfo struct {
	KernelRelease string `json:"kernel-release"`
	KernelVersion string `json:"kernel-version"`
	Machine       string `json:"machine"`
	ID            string `json:"id,omitempty"`
	Name          string `json:"name,omitempty"`
	PrettyName    string `json:"pretty-name,omitempty"`
	Version       string `json:"version,omitempty"`
	VersionID     string `json:"version-id,omitempty"`
	VariantID     string `json:"variant-id,omitempty"`
}

func (a *Agent) osInfo(none) (osInfo, error) {
	var kernel unix.Utsname
	if err := unix.Uname(&kernel); err != nil {
		return osInfo{}, err
	}
	text, err := os.ReadFile(filepath.Join(a.root, "usr/lib/os-release"))
	if err != nil {
		return osInfo{}, err
	}
	release := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		release[key] = strings.Trim(value, `"`)
	}
	return osInfo{
		KernelRelease: unix.ByteSliceToString(kernel.Release[:]),
		KernelVersion: unix.ByteSliceToString(kernel.Version[:]),
		Machine:       unix.ByteSliceToString(kernel.Machine[:]),
		ID:            release["ID"], Name: release["NAME"], PrettyName: release["PRETTY_NAME"],
		Version: release["VERSION_ID"], VersionID: release["VERSION_ID"], VariantID: release["VARIANT_ID"],
	}, nil
}

func getTime(none) (int64, error) { return time.Now().UnixNano(), nil }

type timeArguments struct {
	Nanoseconds *int64 `json:"time"` // since 1970; without it, the real-time clock is read
}

// setTime corrects the clock of a VM that was paused.
func setTime(arguments timeArguments) (none, error) {
	if arguments.Nanoseconds == nil {
		now, err := readRTC()
		if err != nil {
			return none{}, fmt.Errorf("cannot read the real-time clock: %w", err)
		}
		arguments.Nanoseconds = new(now.UnixNano())
	}
	now := unix.NsecToTimespec(*arguments.Nanoseconds)
	if err := unix.ClockSettime(unix.CLOCK_REALTIME, &now); err != nil {
		return none{}, fmt.Errorf("cannot set the clock: %w", err)
	}
	return none{}, nil
}

func readRTC() (time.Time, error) {
	text, err := os.ReadFile("/sys/class/rtc/rtc0/since_epoch")
	if err != nil {
		return time.Time{}, err
	}
	var seconds int64
	_, err = fmt.Sscan(string(text), &seconds)
	return time.Unix(seconds, 0), err
}

type timeZone struct {
	Zone   string `json:"zone"`
	Offset int    `json:"offset"` // seconds east of UTC
}

// timeZone reads the zone each time, because a config may change it while the agent runs.
func (a *Agent) timeZone(none) (timeZone, error) {
	location := time.UTC
	if data, err := os.ReadFile(filepath.Join(a.root, "etc/localtime")); err == nil {
		if location, err = time.LoadLocationFromTZData("", data); err != nil {
			return timeZone{}, fmt.Errorf("cannot read /etc/localtime: %w", err)
		}
	}
	name, offset := time.Now().In(location).Zone()
	return timeZone{name, offset}, nil
}
