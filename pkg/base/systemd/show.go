// Package systemd reads the state of units without starting a program, for the checks that an idle
// node repeats. It changes no unit. See docs/adr/0162-idle-node.md.
package systemd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

// Socket is where systemd serves root, without a bus.
const Socket = "/run/systemd/private"

const (
	managerPath     = "/org/freedesktop/systemd1"
	interfacePrefix = "org.freedesktop.systemd1."
)

// A Query has the arguments of `systemctl show`.
type Query struct {
	Properties string   // separated by commas
	Units      []string // names with their suffixes, or patterns; at least one
	// States are those in which a unit matches a pattern. By default it must have a job, or not be inactive.
	States []string
}

// Show returns what `systemctl show` prints, on the host whose files are below root. It runs that
// program only if the socket gives no result, as for a user other than root.
func Show(ctx context.Context, root string, q Query) (string, error) {
	if text, err := q.ask(ctx, filepath.Join("/", root, Socket)); err == nil {
		return text, nil
	}
	args := []string{"show", "--property=" + q.Properties}
	if len(q.States) > 0 {
		args = append(args, "--state="+strings.Join(q.States, ","))
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", slices.Concat(args, []string{"--"}, q.Units)...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot run systemctl show: %w: %.200s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(output), nil
}

// Parse returns the properties of each unit in the output of `systemctl show`, which has to include Id. The lines of a property
// that has several are joined by spaces.
func Parse[Unit ~map[string]string](output string) (units []Unit) {
	for block := range strings.SplitSeq(output, "\n\n") {
		u := Unit{}
		for line := range strings.Lines(block) {
			key, value, _ := strings.Cut(line, "=")
			u[key] = strings.TrimSpace(u[key] + " " + value)
		}
		if u["Id"] != "" {
			units = append(units, u)
		}
	}
	return units
}

func (q Query) ask(ctx context.Context, socket string) (string, error) {
	ctx, hangUp := context.WithTimeout(ctx, 30*time.Second)
	defer hangUp()
	c, err := dial(ctx, socket)
	if err != nil {
		return "", err
	}
	var blocks []string
	for _, pattern := range q.Units {
		names, err := c.expand(pattern, q.States)
		if err != nil {
			return "", err
		}
		for _, name := range names {
			block, err := c.show(name, strings.Split(q.Properties, ","))
			if err != nil {
				return "", err
			}
			blocks = append(blocks, block)
		}
	}
	return strings.Join(blocks, "\n"), nil
}

func (c *connection) expand(pattern string, states []string) (names []string, err error) {
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}
	replies, err := c.exchange(call(managerPath, interfacePrefix+"Manager", "ListUnitsByPatterns", states, []string{pattern}))
	if err != nil {
		return nil, err
	}
	var units []struct {
		Name, Description, Load, State, SubState, Following string

		Path    dbus.ObjectPath
		Job     uint32
		JobType string
		JobPath dbus.ObjectPath
	}
	if err := dbus.Store(replies[0].Body, &units); err != nil {
		return nil, err
	}
	for _, u := range units {
		if len(states) > 0 || u.State != "inactive" || u.Job != 0 {
			names = append(names, u.Name)
		}
	}
	return names, nil
}

// show asks for each property, because a service has hundreds. The unit may
// change between two of them, so the time of its last change comes before and after.
func (c *connection) show(unit string, properties []string) (string, error) {
	const changed = "StateChangeTimestampMonotonic"
	var calls []*dbus.Message
	for _, property := range slices.Concat([]string{changed}, properties, []string{changed}) {
		calls = append(calls, call(pathOf(unit), "org.freedesktop.DBus.Properties", "Get", interfaceOf(unit, property), property))
	}
	replies, err := c.exchange(calls...)
	if err != nil {
		return "", err
	}
	before, exists := format(replies[0])
	after, _ := format(replies[len(replies)-1])
	if !exists || before != after {
		return "", errors.New("the unit is invalid, or is changing")
	}
	var text strings.Builder
	for i, property := range properties {
		if value, exists := format(replies[i+1]); exists {
			text.WriteString(property + "=" + value + "\n")
		}
	}
	return text.String(), nil
}

// pathOf escapes a name as sd_bus_path_encode(3) does.
func pathOf(unit string) dbus.ObjectPath {
	path := []byte(managerPath + "/unit/")
	for _, b := range []byte(unit) {
		if b >= 'a' && b <= 'z' {
			path = append(path, b)
		} else {
			path = fmt.Appendf(path, "_%02x", b)
		}
	}
	return dbus.ObjectPath(path)
}

// interfaceOf knows the properties of a unit's type that callers use. See org.freedesktop.systemd1(5).
func interfaceOf(unit, property string) string {
	kind := strings.TrimPrefix(filepath.Ext(unit), ".")
	if kind == "" || !slices.Contains([]string{"Result", "Type", "NRestarts", "What", "Where"}, property) {
		kind = "unit"
	}
	return interfacePrefix + strings.ToUpper(kind[:1]) + kind[1:]
}

// format returns a property's value as systemctl prints it, and false if the unit lacks it.
func format(reply *dbus.Message) (string, bool) {
	var property dbus.Variant
	if reply.Type == dbus.TypeError || dbus.Store(reply.Body, &property) != nil {
		return "", false
	}
	switch value := property.Value().(type) {
	case bool:
		if value {
			return "yes", true
		}
		return "no", true
	case []string:
		return strings.Join(value, " "), true
	case []byte:
		return fmt.Sprintf("%x", value), true
	case []any: // a job: its number, which is 0 for none, and its path
		return strings.TrimPrefix(fmt.Sprint(value[0]), "0"), true
	default:
		return fmt.Sprint(value), true
	}
}
