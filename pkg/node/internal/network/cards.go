package network

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Card is a physical or paravirtual Ethernet interface.
type Card struct {
	Name     string
	AltNames []string
	Driver   string
	MAC      net.HardwareAddr
	// Permanent says that MAC is the hardware's own, which stays when a bond assigns another.
	Permanent bool
}

// Cards are a node's cards in the order of their places on the bus. nil means that they are
// not known, as in an offline check.
type Cards []Card

// comparePlaces orders sysfs paths. USB comes last, because a server's BMC has a card there.
func comparePlaces(a, b string) int {
	return cmp.Or(cmp.Compare(strings.Count(a, "/usb"), strings.Count(b, "/usb")), cmp.Compare(a, b))
}

// isKernelName reports whether a name is of the kind that the kernel gives to cards: eth0.
func isKernelName(name string) bool {
	number, ok := strings.CutPrefix(name, "eth")
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}

// alias returns the kernel-style name that stands for the card at an index: eth0 for the first.
// It returns "" if the card has such a name already, or if another card has this one.
func (cards Cards) alias(index int) string {
	name := "eth" + strconv.Itoa(index)
	taken := slices.ContainsFunc(cards, func(c Card) bool { return c.Name == name || slices.Contains(c.AltNames, name) })
	if taken || isKernelName(cards[index].Name) {
		return ""
	}
	return name
}

func globMatches(pattern string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		ok, _ := path.Match(pattern, name) // a malformed pattern matches nothing
		return ok && name != ""
	})
}

func (c Card) named(pattern string) bool {
	return globMatches(pattern, c.Name) || globMatches(pattern, c.AltNames...)
}

// aliased returns the real names of the cards that a pattern matches only by their alias.
func (cards Cards) aliased(pattern string) (names []string) {
	for i, c := range cards {
		if !c.named(pattern) && globMatches(pattern, cards.alias(i)) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (cards Cards) matching(m match) (found Cards) {
	for i, c := range cards {
		byName := m.name == "" || c.named(m.name) || globMatches(m.name, cards.alias(i))
		byMAC := m.mac == nil || bytes.Equal(m.mac, c.MAC)
		byDriver := m.driver == nil || slices.ContainsFunc(m.driver, func(pattern string) bool { return globMatches(pattern, c.Driver) })
		if byName && byMAC && byDriver {
			found = append(found, c)
		}
	}
	return found
}

// String lists the cards for an error message.
func (cards Cards) String() string {
	list := lists.Map(cards, func(c Card) string { return fmt.Sprintf("%s (%s)", c.Name, c.MAC) })
	return cmp.Or(strings.Join(list, ", "), "none")
}
