// Package lockfile parses the files that make units run on one node at a time, and names what
// marks those units and their containers. It does no I/O. See docs/adr/0066-standbys.md.
package lockfile

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/settings"
)

const (
	// Dir has the files. Older releases refuse a config with a file there that is no service's,
	// and so never run its units on every node.
	Dir = "/etc/corebox/services.d"
	// Extension follows the lock's name.
	Extension = ".lock"
	// RunDir has the state of the locks that a node holds.
	RunDir = "/run/corebox/locks"

	// DropIn is the name of the generated file in each unit's drop-in directory.
	DropIn = "corebox-lock.conf"
	// Variable has the lock's name in the environment of its services.
	Variable = "COREBOX_LOCK"
	// Label has the lock's name on its containers. The engine copies it to the OCI annotations.
	Label = "io.corebox.lock"
)

// The limits of a file.
const (
	DefaultTTL = 15 * time.Second
	minTTL     = 6 * time.Second
	maxTTL     = 10 * time.Minute
	maxItems   = 16
)

// A Lock says what only its holder has.
type Lock struct {
	Name      string        `json:"name"`
	Units     []string      `json:"units"`
	Addresses []netip.Addr  `json:"addresses,omitempty"`
	TTL       time.Duration `json:"ttl"`
}

// Is reports whether a path is that of a lock's file.
func Is(file string) bool {
	hidden := strings.HasPrefix(path.Base(file), ".")
	return path.Dir(file) == Dir && path.Ext(file) == Extension && !hidden
}

// Parse reads the text of a file, whose base name gives the lock its name.
func Parse(file, text string) (Lock, error) {
	l := Lock{Name: strings.TrimSuffix(path.Base(file), Extension), TTL: DefaultTTL}
	if err := CheckName(l.Name); err != nil {
		return Lock{}, err
	}
	if err := settings.Parse(text, settings.Keys{"UNITS": l.setUnits, "ADDRESS": l.setAddresses, "TTL": l.setTTL}); err != nil {
		return Lock{}, err
	}
	if len(l.Units) == 0 {
		return Lock{}, errors.New("UNITS is missing")
	}
	return l, nil
}

const lowerAndDigits = "abcdefghijklmnopqrstuvwxyz0123456789"

// CheckName refuses what cannot be the name of a lock.
func CheckName(name string) error {
	wellFormed := strings.Trim(name, lowerAndDigits+"-") == "" && strings.Trim(name, "-") == name
	if name == "" || len(name) > 62 || !wellFormed {
		return fmt.Errorf("invalid lock name %.80q: use up to 62 lower-case letters, digits and inner hyphens", name)
	}
	return nil
}

func (l *Lock) setUnits(value string) error {
	for _, unit := range strings.Fields(value) {
		if err := checkUnit(unit); err != nil {
			return err
		}
		if slices.Contains(l.Units, unit) {
			return fmt.Errorf("%s is listed twice", unit)
		}
		l.Units = append(l.Units, unit)
	}
	if len(l.Units) > maxItems {
		return fmt.Errorf("a lock can have %d units", maxItems)
	}
	return nil
}

func checkUnit(unit string) error {
	kind := path.Ext(unit)
	stem := strings.TrimSuffix(unit, kind)
	plain := strings.Trim(stem, lowerAndDigits+"ABCDEFGHIJKLMNOPQRSTUVWXYZ:_.@-") == ""
	switch {
	case kind == ".container":
		return fmt.Errorf("name the service that %.80q becomes, such as %.80s.service", unit, stem)
	case !slices.Contains([]string{".service", ".timer", ".socket", ".path"}, kind):
		return fmt.Errorf("%.80q does not end in .service, .timer, .socket or .path", unit)
	case stem == "", len(unit) > 200, !plain, stem[0] == '-', stem[0] == '@':
		return fmt.Errorf("%.80q is not the name of a unit", unit)
	case strings.HasSuffix(stem, "@"):
		return fmt.Errorf("%s is a template; name an instance", unit)
	case isNodeUnit(stem):
		return fmt.Errorf("%s has to run on every node", unit)
	}
	return nil
}

// isNodeUnit reports whether a node without that unit could not take the lock, or be repaired.
func isNodeUnit(stem string) bool {
	daemons := []string{"noded", "kvd", "etcd", "etcd2", "etcd-member", "boxd", "docker", "sshd", "updated", "become", "dbus"}
	return slices.Contains(daemons, stem) || strings.HasPrefix(stem, "systemd-") || strings.HasPrefix(stem, "corebox-lock@")
}

func (l *Lock) setAddresses(value string) error {
	for _, word := range strings.Fields(value) {
		address, err := netip.ParseAddr(word)
		switch {
		case err != nil:
			return fmt.Errorf("%.80q is not an IP address; write it without a prefix length", word)
		case !address.IsGlobalUnicast(), address.Is4In6(), address.Zone() != "":
			return fmt.Errorf("%s cannot be a host's address on a network", word)
		case slices.Contains(l.Addresses, address):
			return fmt.Errorf("%s is listed twice", word)
		}
		l.Addresses = append(l.Addresses, address)
	}
	if len(l.Addresses) > maxItems {
		return fmt.Errorf("a lock can have %d addresses", maxItems)
	}
	return nil
}

func (l *Lock) setTTL(value string) error {
	ttl, err := time.ParseDuration(value)
	if err != nil || ttl < minTTL || ttl > maxTTL || ttl%time.Second != 0 {
		return fmt.Errorf("%.80q is not a whole number of seconds from 6s to 10m", value)
	}
	l.TTL = ttl
	return nil
}

// Guarded returns the units that may run only on the holder: those that it starts, and the
// service that a timer, socket or path starts by default.
func (l Lock) Guarded() []string {
	units := slices.Clone(l.Units)
	for _, unit := range l.Units {
		service := strings.TrimSuffix(unit, path.Ext(unit)) + ".service"
		if !slices.Contains(units, service) {
			units = append(units, service)
		}
	}
	return units
}

// SameWork reports whether two locks have the same units and addresses.
func (l Lock) SameWork(other Lock) bool {
	return slices.Equal(l.Units, other.Units) && slices.Equal(l.Addresses, other.Addresses)
}

// Conflict returns an error if two locks claim one unit or address.
func (l Lock) Conflict(other Lock) error {
	for _, unit := range l.Guarded() {
		if slices.Contains(other.Guarded(), unit) {
			return fmt.Errorf("%s also belongs to the lock %s", unit, other.Name)
		}
	}
	for _, address := range l.Addresses {
		if slices.Contains(other.Addresses, address) {
			return fmt.Errorf("%s also belongs to the lock %s", address, other.Name)
		}
	}
	return nil
}

// HeldFile exists while the units of a lock may start.
func HeldFile(name string) string { return RunDir + "/" + name + ".held" }

// GuardUnit runs on the holder of a lock.
func GuardUnit(name string) string { return "corebox-lock@" + name + ".service" }

// DropInText keeps a unit from starting on a standby, whoever asks for it.
func (l Lock) DropInText(unit string) string {
	text := fmt.Sprintf("# Generated from %s/%s%s.\n[Unit]\nConditionPathExists=%s\n", Dir, l.Name, Extension, HeldFile(l.Name))
	if path.Ext(unit) != ".service" { // a timer or socket comes before basic.target, so an order would be a cycle
		return text
	}
	// At a shutdown, it runs until the node's drain has handed the lock over.
	return text + fmt.Sprintf("After=%s\nBefore=corebox-shutdown.service\n[Service]\nEnvironment=%s=%s\n", GuardUnit(l.Name), Variable, l.Name)
}
