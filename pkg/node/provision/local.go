//go:build !client

package provision

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// Local returns the running node. It refuses any other Linux host.
func Local(log io.Writer) (*Node, error) {
	n := &Node{Root: "/", Run: run, Output: output, Log: log, StageArguments: stageArguments}
	n.listCards, n.ownUnit = n.localCards, serviceOf("/proc/self")
	release, _ := os.ReadFile("/usr/lib/os-release")
	if !slices.Contains(strings.Fields(string(release)), "ID=corebox") || !n.exists("/var/lib/corebox/machine-id") {
		return nil, errors.New("cannot do this here: not a corebox node; 'nodectl config check' works on any host")
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("cannot do this as an ordinary user; use sudo")
	}
	if !live.Active() {
		n.grow = n.disks().GrowState
	}
	n.encrypter, n.replaceSeed = encryption.Host{}, source.ReplaceSeed
	n.surveyMirror, n.running = surveyMirror, survey.Running
	reported := time.Now()
	n.Host = source.Host{
		Root: os.DirFS("/"), MetadataURL: "http://169.254.169.254", WireServerURL: "http://168.63.129.16",
		Drives: n.localDrives, GuestInfo: n.guestInfo(), AzureDisc: n.azureDisc, IPv6MetadataURLs: linkLocalMetadataURLs,
		Client: fetch.Client{Timeout: 5 * time.Minute, Retrying: func(err error) {
			err = errors.Join(err, resolv.Update("/")) // in place of corebox-resolv.service, which starts after provisioning
			if time.Since(reported) > 15*time.Second {
				reported = time.Now()
				n.logf("%v; retrying", err)
			}
		}},
	}
	return n, nil
}

// linkLocalMetadataURLs leaves out the cards that have an IPv4 address. Their networks need not have the
// service on IPv6, and a neighbor could then respond in its stead.
func linkLocalMetadataURLs() (urls []string) {
	links, _ := netlink.LinkList() // the caller tries again
	outward := outwardLinks(links)
	for _, link := range links {
		a := link.Attrs()
		if !outward[a.Index] || a.Flags&net.FlagUp == 0 {
			continue
		}
		if ipv4, err := netlink.AddrList(link, netlink.FAMILY_V4); err == nil && len(ipv4) == 0 {
			urls = append(urls, "http://[fe80::a9fe:a9fe%25"+a.Name+"]")
		}
	}
	return urls
}

func run(command ...string) error {
	const noSuchUnit = 5 // such as a masked locksmithd
	cmd := exec.Command(command[0], command[1:]...)
	output, err := cmd.CombinedOutput()
	unitIsAbsent := command[0] == "systemctl" && cmd.ProcessState.ExitCode() == noSuchUnit
	if err == nil || unitIsAbsent {
		return nil
	}
	return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, bytes.TrimSpace(output))
}

func output(command ...string) (string, error) {
	var problem bytes.Buffer
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = &problem
	text, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, bytes.TrimSpace(problem.Bytes()))
	}
	return string(text), err
}

// InDirectory returns a node whose root is a directory. It runs the programs in that
// directory's usr/bin, never the host's.
func InDirectory(root string, log io.Writer) *Node {
	inside := func(command []string) []string {
		return append([]string{filepath.Join(root, "usr/bin", command[0])}, command[1:]...)
	}
	return &Node{
		Root: root, Log: log, Host: source.Host{Root: os.DirFS(root), Client: fetch.Client{Timeout: time.Minute}},
		Run:    func(command ...string) error { return run(inside(command)...) },
		Output: func(command ...string) (string, error) { return output(inside(command)...) },
	}
}

// settle waits until udev has loaded the drivers and made the links of the known devices.
func (n *Node) settle() {
	n.warn(n.Run("udevadm", "settle", "--timeout=120"))
}

// address asks the cloud, or else waits for a network card to get an address.
func (n *Node) address(ctx context.Context, public bool) (string, error) {
	if address, err := n.Host.CloudAddress(ctx, public); address != "" || err != nil {
		return address, err
	}
	address := choose(n.staticAddresses, public)
	if address != "" {
		return address, nil
	}
	found := poll(ctx, 2*time.Minute, func() bool {
		address = choose(interfaceAddresses(), public)
		return address != ""
	})
	if !found {
		return "", errors.New("no network card has an IPv4 address")
	}
	return address, nil
}

func interfaceAddresses() (list []netip.Addr) {
	addresses, _ := netlink.AddrList(nil, netlink.FAMILY_V4) // the caller tries again
	links, _ := netlink.LinkList()
	outward := outwardLinks(links)
	for _, a := range addresses {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && outward[a.LinkIndex] {
			list = append(list, ip.Unmap())
		}
	}
	return list
}

// outwardLinks returns the indexes of cards, bonds and VLANs, and of the bridges that have one
// of those as a port. The bridges of containers have none.
func outwardLinks(links []netlink.Link) map[int]bool {
	outward := map[int]bool{}
	for _, link := range links {
		isLoopback := link.Attrs().Flags&net.FlagLoopback != 0 // it has the address of the node's DNS server
		isCardOfContainer := link.Type() == "veth" && link.Attrs().Name == "eth0"
		isCard := slices.Contains([]string{"device", "bond", "vlan"}, link.Type()) || isCardOfContainer
		if isCard && !isLoopback {
			outward[link.Attrs().Index] = true
			outward[link.Attrs().MasterIndex] = true // 0 is no link's index
		}
	}
	return outward
}

// choose returns the first IPv4 address of the requested kind, or else the first of all.
func choose(addresses []netip.Addr, public bool) (first string) {
	for _, ip := range addresses {
		switch {
		case !ip.Is4() || !ip.IsGlobalUnicast():
		case ip.IsPrivate() != public:
			return ip.String()
		case first == "":
			first = ip.String()
		}
	}
	return first
}

// poll reports whether a condition came true in time.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !done() {
		if !clock.Sleep(ctx, 250*time.Millisecond) {
			return false
		}
	}
	return true
}
