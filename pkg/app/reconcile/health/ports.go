package health

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// portPatience is how long a container has to be idle before a port of its image counts as given up.
const portPatience = 30 * time.Second

// Opens judges whether a new container has opened each port on which its predecessor listened, and which is still declared.
//
// A file cannot withdraw the EXPOSE of an image, but a setting can move that port or turn it off. So the container may give up a port
// that only its image declares, once it has been idle for portPatience. It must have shown such a change: it has moved to another
// port, or it has other settings and serves on another declared port.
func Opens(before state.Served, now state.Sockets, s spec.Service, idle time.Duration) (lack condition.Finding, givenUp []string) {
	hasMoved := slices.ContainsFunc(now.Open, func(port string) bool { return isMove(before, now, s, port) })
	isReconfigured := before.Digest != s.Digest && len(now.Serving()) > 0
	for _, port := range before.Open {
		if !slices.Contains(now.Declared, port) || slices.Contains(now.Open, port) {
			continue
		}
		name := strings.TrimSuffix(port, "/tcp")
		isInFile := slices.Contains(now.Published, port) || slices.Contains(s.Exposed, port) || slices.Contains(s.Exposed, name)
		if !isInFile && (hasMoved || isReconfigured) && idle >= portPatience {
			givenUp = append(givenUp, name)
			continue
		}
		lack = condition.Finding{Problem: "has not opened its port " + name, IsAwaited: true}
		if !isInFile {
			number, _, _ := strings.Cut(port, "/")
			lack.Detail = "; if it no longer uses that port of its image, give it the label io.corebox.service." + number + ".ignore=true"
		}
		return lack, nil
	}
	return condition.Finding{}, givenUp
}

// isMove reports whether an open port may have taken over from another. A port for control or metrics may open before a migration that hangs.
func isMove(before state.Served, now state.Sockets, s spec.Service, port string) bool {
	const firstRandom = 32768 // of the ports that the kernel chooses
	text, _, _ := strings.Cut(port, "/")
	number, _ := strconv.Atoi(text) // the kernel's table had a number
	isRouted := slices.ContainsFunc(s.Routes, func(r project.Route) bool { return int(r.Port) == number })
	mayBeSet := before.Digest != s.Digest && number < firstRandom
	return !slices.Contains(before.Open, port) && (slices.Contains(now.Declared, port) || isRouted || mayBeSet)
}

// ShowsItsStart reports whether a container has a port that it opens only when it has started: a declared port of its predecessor,
// or any declared port if it has no predecessor that ran.
func ShowsItsStart(before state.Served, hasPredecessor bool, now state.Sockets) bool {
	return slices.ContainsFunc(now.Serving(), func(port string) bool { return !hasPredecessor || slices.Contains(before.Open, port) })
}
