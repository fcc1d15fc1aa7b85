package decide

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is about the data that a service has written to its container, and to none of its mounts.

// checkStray warns of a mount whose target is probably mistyped.
func checkStray(f *state.Facts, r *report, service string) {
	stray, found := f.Strays[service]
	if !found {
		return
	}
	r.warnf(service, "has written %s to its container, and nothing to %s at %s; when the container is replaced or removed, those of its files that look like data become leftovers, and the service starts without them; if that path is mistyped, first copy them to %[3]s with 'appctl exec -p %[4]s %[5]s cp -a DIRECTORY/. %[3]s'",
		size.Human(stray.Bytes), stray.Place, stray.Place.Target, f.Local.Group, service)
}

// checkContainerData refuses to take a service off the node whose container has such data. No move copies it.
func checkContainerData(f *state.Facts, r *report, service string, consent project.Consent) {
	names := f.InContainers[service]
	if len(names) == 0 || consent.EmptyVolumes {
		return
	}
	r.refusef(service, "would move to another node without %s; to keep that, copy it out with 'appctl cp', mount a volume there and copy it back; or give it up with --empty-volumes %s",
		strings.Join(names, ", "), service)
}
