package service

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// LabelPrefix begins the container labels that control registration.
const LabelPrefix = "io.corebox.service."

// MaxPorts is the number of published ports that one container may register.
const MaxPorts = 32

// A Container is what registration needs to know of a running container.
type Container struct {
	Run
	Process     Process // its init
	Name        string
	Labels      map[string]string
	Bindings    []Binding
	HostNetwork bool
	HasCheck    bool // a HEALTHCHECK
}

// A Binding is a published port.
type Binding struct {
	Port     uint16 // in the container
	Protocol Protocol
	Host     netip.AddrPort
}

// Definitions returns the services of a container. Its main port, by default the lowest, has
// the container's name; every other is NAME-PORT. A container with an invalid label has none.
func (c Container) Definitions() ([]Definition, error) {
	l, err := parseLabels(c.Labels)
	if err != nil || l.ignored[0] {
		return nil, err
	}
	bindings, err := c.candidates(l)
	if err != nil || len(bindings) == 0 {
		return nil, err
	}
	main := cmp.Or(l.main, bindings[0].Port)
	var all []Definition
	for _, b := range bindings {
		id := fmt.Sprintf("%s:%d", c.Name, b.Host.Port())
		if b.Protocol == UDP {
			id += ":udp"
		}
		if at := slices.IndexFunc(all, func(d Definition) bool { return d.ID == id }); at >= 0 {
			all[at].Addresses = append(all[at].Addresses, b.Host.Addr())
			continue
		}
		if len(all) == MaxPorts {
			return nil, fmt.Errorf("more than %d published ports; set the label %signore=true and register the ones you need in a file", MaxPorts, LabelPrefix)
		}
		d := Definition{
			ID: id, Name: cmp.Or(l.values[0]["name"], c.defaultName()), Port: b.Host.Port(), Protocol: b.Protocol,
			Addresses: []netip.Addr{b.Host.Addr()}, Check: defaultCheck(), Drain: DefaultDrain, Container: c.Run, Process: c.Process,
		}
		if c.Labels["com.docker.compose.service"] != "" {
			d.target = b.Port
		}
		if b.Port != main {
			d.Name += "-" + strconv.Itoa(int(b.Port))
		}
		hasTCP := slices.ContainsFunc(bindings, func(o Binding) bool { return o.Port == b.Port && o.Protocol == TCP })
		if err := l.apply(&d, b.Port, b.Port == main, hasTCP); err != nil {
			return nil, err
		}
		d.chooseCheck(c.HasCheck)
		if d.Check.Kind == CheckContainer && !c.HasCheck {
			return nil, errors.New("the check is container, but the container has no HEALTHCHECK")
		}
		all = append(all, d)
	}
	return all, nil
}

// candidates returns the bindings to register, sorted by port. It fails if a label asks for
// a port that other nodes cannot reach.
func (c Container) candidates(l labels) ([]Binding, error) {
	named := slices.DeleteFunc(append(slices.Sorted(maps.Keys(l.values)), l.main), func(port uint16) bool { return port == 0 || l.ignored[port] })
	bindings := slices.Clone(c.Bindings)
	if c.HostNetwork {
		bindings = nil
		for _, port := range slices.Compact(slices.Sorted(slices.Values(named))) {
			bindings = append(bindings, Binding{port, TCP, netip.AddrPortFrom(netip.IPv4Unspecified(), port)}, Binding{port, TCP, netip.AddrPortFrom(netip.IPv6Unspecified(), port)})
		}
	}
	bindings = slices.DeleteFunc(bindings, func(b Binding) bool {
		otherProtocol := b.Protocol != TCP && b.Protocol != UDP
		return l.ignored[b.Port] || !reachable(b.Host.Addr()) || otherProtocol
	})
	for _, port := range named {
		if !slices.ContainsFunc(bindings, func(b Binding) bool { return b.Port == port }) {
			return nil, fmt.Errorf("a label names port %d, which is not published to other nodes", port)
		}
	}
	if len(bindings) == 0 && len(l.values[0]) > 0 {
		return nil, fmt.Errorf("the container has service labels but publishes no port to other nodes; with --network host, set %sport", LabelPrefix)
	}
	slices.SortFunc(bindings, func(a, b Binding) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol), a.Host.Compare(b.Host))
	})
	return bindings, nil
}

// defaultName leaves out what Quadlet and Compose add, so that replicas share a name.
func (c Container) defaultName() string {
	name := strings.TrimPrefix(c.Name, "systemd-")
	if project, service := c.Labels["com.docker.compose.project"], c.Labels["com.docker.compose.service"]; project != "" && service != "" {
		name = project + "-" + service
	}
	return strings.Trim(strings.Map(func(r rune) rune {
		if lowerOrDigit(r) {
			return r
		}
		return '-'
	}, strings.ToLower(name)), "-")
}

// labels are a container's service labels by port; 0 is the whole container.
type labels struct {
	main    uint16
	ignored map[uint16]bool
	values  map[uint16]map[string]string
}

func parseLabels(all map[string]string) (labels, error) {
	l := labels{ignored: map[uint16]bool{}, values: map[uint16]map[string]string{}}
	for _, label := range slices.Sorted(maps.Keys(all)) {
		if key, ours := strings.CutPrefix(label, LabelPrefix); ours {
			if err := l.add(key, all[label]); err != nil {
				return l, fmt.Errorf("label %q: %w", label, err)
			}
		}
	}
	return l, nil
}

func (l *labels) add(key, value string) (err error) {
	var port uint16
	if first, rest, found := strings.Cut(key, "."); found {
		port, err = parsePort(first)
		if err != nil {
			return err
		}
		key = rest
	}
	set := labelSetters(&Definition{})[key]
	switch {
	case key == "port" && port == 0:
		l.main, err = parsePort(value)
	case key == "ignore":
		l.ignored[port], err = strconv.ParseBool(value)
		if err != nil {
			err = fmt.Errorf("%q is neither true nor false", value)
		}
	case set == nil:
		err = errors.New("unknown label; valid are name, ignore, port, check, interval, timeout, failures and drain")
	default:
		if l.values[port] == nil {
			l.values[port] = map[string]string{}
		}
		l.values[port][key], err = value, set(value)
	}
	return err
}

func labelSetters(d *Definition) map[string]func(string) error {
	return map[string]func(string) error{
		"name":  func(v string) error { d.Name = v; return CheckName(v) },
		"check": d.Check.set, "interval": d.Check.setInterval, "timeout": d.Check.setTimeout, "failures": d.Check.setFailures,
		"drain": d.setDrain,
	}
}

// apply sets the container's labels, then the port's. The container's HTTP or TCP check is
// for its main TCP port alone: the others may speak anything.
func (l labels) apply(d *Definition, port uint16, main, hasTCP bool) error {
	setters := labelSetters(d)
	for _, scope := range []uint16{0, port} {
		for key, value := range l.values[scope] {
			if key == "name" && scope == 0 {
				continue // the caller has derived the name from it
			}
			if err := setters[key](value); err != nil {
				return err
			}
		}
		connects := d.Check.Kind == CheckTCP || d.Check.Kind == CheckHTTP || d.Check.Kind == CheckHTTPS
		forThisPort := main || scope != 0
		if connects && !hasTCP && forThisPort {
			return fmt.Errorf("the check %s needs a TCP port, and %d is UDP", d.Check.Kind, port)
		}
		applies := d.Protocol != UDP && forThisPort
		if connects && !applies {
			d.Check.Kind, d.Check.Argument = "", ""
		}
	}
	if err := CheckName(d.Name); err != nil {
		return fmt.Errorf("%w; set the label %sname", err, LabelPrefix)
	}
	return nil
}
