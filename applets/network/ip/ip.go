// Package ip is the applet ip: links, addresses, routes, neighbours, rules and network
// namespaces, in the language and the output format of iproute2, because scripts read it.
package ip

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// exitRefused is iproute2's code for "the kernel said no"; scripts tell it from a typo.
const exitRefused = 2

// A tool is one call of ip: what the options before the object said.
type tool struct {
	call                                  *cli.Call
	family                                int // unix.AF_UNSPEC: not asked for
	json, pretty, brief, details, oneline bool
	stats                                 int
	records                               []*record
	links                                 map[int]link // read once, for names
}

type command struct {
	name string
	run  func(*tool, *words) error
}

// objects stand in the order in which iproute2 tries abbreviations.
func objects() []command {
	return []command{
		{"address", (*tool).address}, {"route", (*tool).route}, {"rule", (*tool).rule},
		{"neighbor", (*tool).neighbour}, {"neighbour", (*tool).neighbour},
		{"link", (*tool).link}, {"netns", (*tool).netns},
	}
}

// Main reads the options, then hands the rest to the object.
func Main(c *cli.Call) error {
	t := &tool{call: c}
	w := &words{rest: c.Args}
	if err := t.options(w); err != nil {
		return err
	}
	object, ok := w.next()
	if !ok || object == "help" {
		return t.help()
	}
	for _, o := range objects() {
		if strings.HasPrefix(o.name, object) {
			if err := o.run(t, w); err != nil {
				return explain(err)
			}
			return t.flush()
		}
	}
	return cli.Usagef("unknown object %q: use address, link, route, neighbour, rule or netns", object)
}

func (t *tool) help() error {
	o := t.call.Options("OBJECT [show|add|del|...]", `ip addr                              # all addresses; ip a is enough
ip -br link                          # a line for each link; -j prints JSON
ip addr add 192.0.2.10/24 dev eth0
ip link set eth0 up mtu 9000
ip route replace default via 192.0.2.1
ip netns exec blue ip addr`)
	var no bool
	var none string
	o.Flag(&no, '4', "", "only IPv4")
	o.Flag(&no, '6', "", "only IPv6")
	o.Flag(&no, 'j', "json", "print JSON; -p indents it")
	o.Flag(&no, 'o', "oneline", "print each object on one line")
	o.Flag(&no, 's', "stats", "print statistics; twice for error details")
	o.Flag(&no, 'd', "details", "print link type and details")
	o.Flag(&no, 0, "brief", "brief output; -br is enough")
	o.Value(&none, 'n', "netns", "NAME", "work in a named network namespace")
	return o.PrintHelp()
}

func (t *tool) options(w *words) error {
	flags := []struct {
		name string
		set  func()
	}{
		{"4", func() { t.family = unix.AF_INET }},
		{"6", func() { t.family = unix.AF_INET6 }},
		{"0", func() { t.family = unix.AF_PACKET }},
		{"brief", func() { t.brief = true }},
		{"color", func() {}}, // colours are for a person's eyes; nothing is lost without
		{"details", func() { t.details = true }},
		{"json", func() { t.json = true }},
		{"oneline", func() { t.oneline = true }},
		{"pretty", func() { t.pretty = true }},
		{"statistics", func() { t.stats++ }},
		{"stats", func() { t.stats++ }},
	}
next:
	for {
		word, ok := w.peek()
		if !ok || !strings.HasPrefix(word, "-") {
			return nil
		}
		w.next()
		name := strings.TrimPrefix(strings.TrimPrefix(word, "-"), "-")
		switch {
		case name == "help" || name == "h":
			return t.help()
		case name == "version" || name == "V" || name == "Version":
			return t.call.PrintVersion()
		case name == "n" || name == "netns":
			namespace, err := w.value(word)
			if err != nil {
				return err
			}
			if err := netx.EnterNamespace(namespace); err != nil {
				return cli.Cannot("enter namespace", namespace, err)
			}
			continue
		case name == "f" || name == "family":
			family, err := w.value(word)
			if err != nil {
				return err
			}
			families := netx.Names{{Number: unix.AF_INET, Name: "inet"}, {Number: unix.AF_INET6, Name: "inet6"}, {Number: unix.AF_PACKET, Name: "link"}}
			if t.family, err = families.Number(family); err != nil {
				return cli.Usagef("unknown family %s: use inet, inet6 or link", family)
			}
			continue
		}
		for _, f := range flags {
			if name != "" && strings.HasPrefix(f.name, name) {
				f.set()
				continue next
			}
		}
		return cli.Usagef("unknown option %s; see 'ip --help'", word)
	}
}

// refused marks an error as the kernel's.
func refused(verb, object string, err error) error {
	if err == nil {
		return nil
	}
	return cli.ExitWith(exitRefused, cli.Cannot(verb, object, err))
}

// explain adds what a person can do.
func explain(err error) error {
	if errors.Is(err, syscall.EPERM) && os.Geteuid() != 0 {
		return fmt.Errorf("%w; it needs root", err)
	}
	return err
}
