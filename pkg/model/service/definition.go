package service

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/settings"
)

// A Definition declares a service on this node, healthy or not.
type Definition struct {
	ID, Name string
	Port     uint16
	Protocol Protocol
	// Addresses are where the service listens. An unspecified address stands for the node's
	// addresses of that family, and none for all of them.
	Addresses []netip.Addr
	Check     Check
	// Drain is how long clients need to notice that the service was withdrawn.
	Drain time.Duration

	// The service exists only while each of these that is set runs.
	Unit      string
	Process   Process
	Container Run

	target uint16 // see Instance
}

// A Process identifies a process even after its PID is reused.
type Process struct {
	PID   int
	Start uint64 // in clock ticks since boot
}

// String returns the value of the setting PROCESS.
func (p Process) String() string { return fmt.Sprintf("%d:%d", p.PID, p.Start) }

// A Run identifies a container from one start to its exit.
type Run struct{ ID, Started string }

// Instance returns what to register on a node with the given addresses.
func (d Definition) Instance(node string, own []netip.Addr) (Instance, error) {
	i := Instance{Service: d.Name, Node: node, ID: d.ID, Port: d.Port, Protocol: d.Protocol, Target: d.target}
	for _, address := range own {
		if len(d.Addresses) == 0 || slices.ContainsFunc(d.Addresses, func(a netip.Addr) bool { return a.IsUnspecified() && a.Is4() == address.Is4() }) {
			i.Addresses = append(i.Addresses, address)
		}
	}
	for _, address := range d.Addresses {
		if !address.IsUnspecified() && !slices.Contains(i.Addresses, address) {
			i.Addresses = append(i.Addresses, address)
		}
	}
	if len(i.Addresses) == 0 {
		return i, errors.New("the node has no address on which the service listens")
	}
	i.Addresses = i.Addresses[:min(len(i.Addresses), maxAddresses)]
	return i, i.validate(i.Key())
}

// Parse reads the service file ID.conf.
func Parse(id, text string) (Definition, error) {
	d := Definition{ID: id, Name: id, Protocol: TCP, Check: defaultCheck(), Drain: DefaultDrain}
	if err := CheckID(id); err != nil {
		return d, err
	}
	err := settings.Parse(text, settings.Keys{
		"NAME":     settings.Text(&d.Name),
		"PORT":     func(v string) (err error) { d.Port, err = parsePort(v); return err },
		"PROTOCOL": d.setProtocol,
		"ADDRESS":  d.setAddresses,
		"CHECK":    d.Check.set,
		"INTERVAL": d.Check.setInterval,
		"TIMEOUT":  d.Check.setTimeout,
		"FAILURES": d.Check.setFailures,
		"DRAIN":    d.setDrain,
		"UNIT":     func(v string) error { d.Unit = v; return CheckUnit(v) },
		"PROCESS":  d.setProcess,
	})
	switch {
	case err != nil:
		return d, err
	case d.Port == 0:
		return d, errors.New("PORT is missing")
	case d.Check.Kind == CheckContainer:
		return d, errors.New("CHECK: container is valid only in a container's labels")
	}
	d.chooseCheck(false)
	return d, CheckName(d.Name)
}

// CheckID fails unless id can name a service file.
func CheckID(id string) error {
	if !validID(id) || strings.Contains(id, ":") || len(id) > 128 { // only containers' IDs have a colon
		return fmt.Errorf("invalid ID %q: use up to 128 letters, digits and . _ -, beginning with a letter or digit", id)
	}
	return nil
}

// CheckUnit fails unless name is one systemd unit: no option, pattern or path.
func CheckUnit(name string) error {
	if name == "" || len(name) > 255 || name[0] == '-' ||
		strings.ContainsFunc(name, func(r rune) bool { return !alphanumeric(r) && !strings.ContainsRune(`:-_.\@`, r) }) {
		return fmt.Errorf("%q is not the name of a unit", name)
	}
	return nil
}

func (d *Definition) chooseCheck(hasOwn bool) {
	switch {
	case d.Check.Kind != "":
	case hasOwn:
		d.Check.Kind = CheckContainer
	case d.Protocol == TCP:
		d.Check.Kind = CheckTCP
	default:
		d.Check.Kind = CheckNone
	}
}

const (
	// DefaultDrain covers a template's pause between reloads, and the reload.
	DefaultDrain = 5 * time.Second
	// MaxDrain leaves a container time to stop within systemd's 90 s.
	MaxDrain = time.Minute
)

func (d *Definition) setDrain(text string) error {
	drain, err := time.ParseDuration(text)
	if err != nil || drain < 0 || drain > MaxDrain {
		return fmt.Errorf("%q is not a duration from 0s to 1m", text)
	}
	d.Drain = drain
	return nil
}

func (d *Definition) setProtocol(text string) error {
	d.Protocol = Protocol(strings.ToLower(text))
	if d.Protocol != TCP && d.Protocol != UDP {
		return fmt.Errorf("%q is neither tcp nor udp", text)
	}
	return nil
}

func (d *Definition) setAddresses(text string) error {
	for _, word := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		address, err := netip.ParseAddr(word)
		if err != nil {
			return fmt.Errorf("%q is not an IP address", word)
		}
		address = address.Unmap()
		if !reachable(address) {
			return fmt.Errorf("other nodes cannot reach %s", word)
		}
		d.Addresses = append(d.Addresses, address)
	}
	if len(d.Addresses) == 0 || len(d.Addresses) > maxAddresses {
		return fmt.Errorf("give 1 to %d addresses", maxAddresses)
	}
	return nil
}

func reachable(a netip.Addr) bool {
	routable := a.IsUnspecified() || a.IsGlobalUnicast()
	return a.Zone() == "" && routable
}

func (d *Definition) setProcess(text string) error {
	if _, err := fmt.Sscanf(text, "%d:%d", &d.Process.PID, &d.Process.Start); err != nil || d.Process.PID < 1 || d.Process.String() != text {
		return fmt.Errorf("%q is not PID:STARTTIME", text)
	}
	return nil
}

func parsePort(text string) (uint16, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return 0, fmt.Errorf("%q is not a port from 1 to 65535", text)
	}
	return uint16(port), nil
}
