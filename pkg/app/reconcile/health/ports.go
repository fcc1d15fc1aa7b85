package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// portPatience is how long a container has to be idle before a port of its image counts as given up.
const portPatience = 30 * time.Second

// Opens judges whether a new container has opened each port on which its predecessor listened, and which is still declared.
//
// A file cannot withdraw the EXPOSE of an image, but a setting can move that port or turn it off. So a container that listens where
// its file says needs no port that only its image declares. Any other container may give such a port up once it has been idle for
// portPatience, if it has moved to another port, or has other settings and serves on another declared port.
func Opens(before state.Served, now state.Sockets, s spec.Service, idle time.Duration) (lack condition.Finding, givenUp []string) {
	isInFile := func(port string) bool {
		isRouted := slices.ContainsFunc(s.Routes, func(r project.Route) bool { return fmt.Sprint(r.Port, "/tcp") == port })
		isExposed := slices.Contains(s.Exposed, port) || slices.Contains(s.Exposed, strings.TrimSuffix(port, "/tcp"))
		return isRouted || isExposed || slices.Contains(now.Published, port)
	}
	servesAsInFile := slices.ContainsFunc(now.Open, isInFile)
	hasMoved := slices.ContainsFunc(now.Open, func(port string) bool { return isMove(before, now, s, port) })
	isReconfigured := before.Digest != s.Digest && len(now.Serving()) > 0
	for _, port := range before.Open {
		name := strings.TrimSuffix(port, "/tcp")
		lack = condition.Finding{Problem: "has not opened its port " + name, IsAwaited: true}
		switch {
		case !slices.Contains(now.Declared, port), slices.Contains(now.Open, port):
		case isInFile(port):
			return lack, nil
		case servesAsInFile:
		case (hasMoved || isReconfigured) && idle >= portPatience:
			givenUp = append(givenUp, name)
		default:
			lack.Detail = fmt.Sprintf("; if it no longer uses that port of its image, give it the label io.corebox.service.%d.ignore=true", numberOf(port))
			return lack, nil
		}
	}
	return condition.Finding{}, givenUp
}

// isMove reports whether an open port may have taken over from another. A port for control or metrics may open before a migration that hangs.
func isMove(before state.Served, now state.Sockets, s spec.Service, port string) bool {
	const firstRandom = 32768 // of the ports that the kernel chooses
	mayBeSet := before.Digest != s.Digest && numberOf(port) < firstRandom
	return !slices.Contains(before.Open, port) && (slices.Contains(now.Declared, port) || mayBeSet)
}

func numberOf(port string) uint16 {
	text, _, _ := strings.Cut(port, "/")
	number, _ := strconv.ParseUint(text, 10, 16) // the kernel or the engine had a number
	return uint16(number)
}

// Lasting returns the ports of an old container without those that are open only for one client.
func Lasting(sockets state.Sockets, listeners []state.Listener) (open []string, _ []state.Listener) {
	transfers := project.PortsForOneClient(lists.Map(sockets.Declared, numberOf), lists.Map(sockets.Serving(), numberOf))
	open = state.Without(sockets.Open, func(port string) bool { return slices.Contains(transfers, numberOf(port)) })
	return open, state.Without(listeners, func(l state.Listener) bool { return slices.Contains(transfers, l.Port) })
}

// ShowsItsStart reports whether a container has a port that it opens only when it has started: a declared port of its predecessor,
// or any declared port if it has no predecessor that ran.
func ShowsItsStart(before state.Served, hasPredecessor bool, now state.Sockets) bool {
	return slices.ContainsFunc(now.Serving(), func(port string) bool { return !hasPredecessor || slices.Contains(before.Open, port) })
}
