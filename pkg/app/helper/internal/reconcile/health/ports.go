package health

import (
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// portPatience is how long a container has to be idle before a port of its image counts as given up.
const portPatience = 30 * time.Second

// Opens judges whether a new container has opened each port on which its predecessor listened, and which is still declared.
//
// A file cannot withdraw the EXPOSE of an image, but a setting can move that port or turn it off. So the container may give up a port
// that only its image declares, once it has been idle for portPatience. It must have shown such a change: it has opened a port that
// its predecessor lacked, or it has other settings and serves on another declared port.
func Opens(before state.Served, now state.Sockets, s spec.Service, idle time.Duration) (lack condition.Finding, givenUp []string) {
	hasMoved := slices.ContainsFunc(now.Open, func(port string) bool { return !slices.Contains(before.Open, port) })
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

// ShowsItsStart reports whether a container has a port that it opens only when it has started: a declared port of its predecessor,
// or any declared port if it has no predecessor that ran.
func ShowsItsStart(before state.Served, hasPredecessor bool, now state.Sockets) bool {
	return slices.ContainsFunc(now.Serving(), func(port string) bool { return !hasPredecessor || slices.Contains(before.Open, port) })
}
