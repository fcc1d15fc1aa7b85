//go:build full

package units

import (
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// A sight is what runs on a node. Its keys are a sort of thing and a name, such as "port 20011".
type sight map[string]string

// steadyUnits are the image's units that no step may stop.
const steadyUnits = "multi-user.target sockets.target timers.target local-fs.target basic.target boxd.socket kvd.service noded.service"

// look waits until the node has come to rest, and returns what runs then.
func look(l *lab.Lab, n *lab.Node) sight {
	var last sight
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		if n.Run("systemctl list-jobs --no-legend") != "" {
			last = nil
			continue
		}
		s := sight{}
		s.addPorts(l, n)
		s.addUnits(n)
		s.addMounts(l, n)
		if err := s.addContainers(n); err != nil {
			s["engine does not respond"] = err.Error()
		}
		if last != nil && maps.Equal(s, last) {
			return s
		}
		last = s
	}
	return sight{"node does not come to rest": fmt.Sprint(time.Now(), last, n.Run("systemctl list-jobs"))}
}

// addPorts also connects to each port, so that a service which starts on demand runs in every sight.
func (s sight) addPorts(l *lab.Lab, n *lab.Node) {
	const listening = "0A"
	for _, table := range []string{"tcp", "tcp6"} {
		for line := range strings.Lines(l.Read(fmt.Sprintf("/proc/%d/net/%s", n.Pid(), table))) {
			fields := strings.Fields(line)
			local, state := fields[1], fields[3]
			address, hex, _ := strings.Cut(local, ":")
			port, err := strconv.ParseInt(hex, 16, 32)
			if err != nil || state != listening || port < firstPort || port > lastPort {
				continue
			}
			s[fmt.Sprint("port ", port)] += address + " "
			if conn, err := net.DialTimeout("tcp", net.JoinHostPort(n.Address, fmt.Sprint(port)), 200*time.Millisecond); err == nil {
				l.Check(conn.Close())
			}
		}
	}
}

func (s sight) addUnits(n *lab.Node) {
	text := n.Run("systemctl show --property=Id,ActiveState,NextElapseUSecRealtime,Paths 'gen[oab]*' 'var-srv-gen*' " + steadyUnits)
	for block := range strings.SplitSeq(text, "\n\n") {
		properties := strings.Split(block, "\n")
		at := slices.IndexFunc(properties, func(p string) bool { return strings.HasPrefix(p, "Id=") })
		if at < 0 || slices.Contains(properties, "ActiveState=inactive") {
			continue
		}
		name := strings.TrimPrefix(properties[at], "Id=")
		stamp, _ := os.ReadFile(fmt.Sprintf("/proc/%d/root/run/stamps/%s/stamp", n.Pid(), strings.TrimSuffix(name, ".service"))) // only services have one
		s["unit "+name] = strings.TrimSpace(strings.Join(slices.Delete(properties, at, at+1), " ") + " " + string(stamp))
	}
}

func (s sight) addMounts(l *lab.Lab, n *lab.Node) {
	for line := range strings.Lines(l.Read(fmt.Sprintf("/proc/%d/mounts", n.Pid()))) {
		fields := strings.Fields(line)
		if point, options := fields[1], fields[3]; strings.HasPrefix(point, "/var/srv/gen") {
			s["mount "+point] += options + " "
		}
	}
}

// describeContainers prints a line for each running container, and for the networks and volumes that those use.
const describeContainers = `ids=$(docker ps -q); [ -n "$ids" ] || exit 0
docker inspect -f 'container {{.Name}}|{{.Config.Image}} {{.Config.Env}} {{.Config.Cmd}} {{index .Config.Labels "color"}} {{json .HostConfig.PortBindings}} {{.HostConfig.NetworkMode}} {{range .Mounts}}{{.Name}}:{{.Destination}}{{end}}' $ids
networks=$(docker inspect -f '{{.HostConfig.NetworkMode}}' $ids | grep gen || :)
[ -z "$networks" ] || docker network inspect -f 'network {{.Name}}|{{.Internal}} {{index .Labels "stamp"}}' $networks
volumes=$(docker inspect -f '{{range .Mounts}}{{.Name}} {{end}}' $ids | grep gen || :)
[ -z "$volumes" ] || docker volume inspect -f 'volume {{.Name}}|{{.Options}}' $volumes`

func (s sight) addContainers(n *lab.Node) error {
	text, err := n.Try(describeContainers)
	if err != nil {
		return err
	}
	for line := range strings.Lines(text) {
		name, settings, _ := strings.Cut(strings.TrimSpace(line), "|")
		s[name] = settings
	}
	return nil
}

// differences returns what a reboot has changed.
func differences(before, after sight) (all []string) {
	names := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		was, existed := before[name]
		is, exists := after[name]
		switch {
		case !exists:
			all = append(all, fmt.Sprintf("%s is there only before the reboot: %s", name, was))
		case !existed:
			all = append(all, fmt.Sprintf("%s is there only after the reboot: %s", name, is))
		case was != is:
			all = append(all, fmt.Sprintf("%s has %q before the reboot, and %q after it", name, was, is))
		}
	}
	return all
}

// outdated returns what has failed, or runs with a version that no config has. A reboot does not cure all of that.
func (s sight) outdated(items []item) (all []string) {
	stamps := regexp.MustCompile(`gen\w\d-v[1-9]`)
	for _, name := range slices.Sorted(maps.Keys(s)) {
		isOutdated := slices.ContainsFunc(stamps.FindAllString(s[name], -1), func(stamp string) bool {
			return !slices.ContainsFunc(items, func(i item) bool { return i.stamp() == stamp })
		})
		if isOutdated || strings.Contains(s[name], "ActiveState=failed") {
			all = append(all, fmt.Sprintf("%s has %q after the reboot", name, s[name]))
		}
	}
	return all
}
