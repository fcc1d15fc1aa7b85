package restore

import (
	"cmp"
	"path"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
	discovery "github.com/corebox-os/corebox/pkg/model/service"
)

// This file defines a second instance of a service, which can reach neither its data nor its clients.

// initScripts is where the images of databases look for what to run on an empty volume.
const initScripts = "/docker-entrypoint-initdb.d"

// A setup says what a second instance gets.
type setup struct {
	arrivals  []staging.Arrival
	hasData   bool // the arrivals have data in their staged paths, unless they are empty. Otherwise the instance starts empty
	isServer  bool // package database tells when it is ready, so it gets no health check
	skipsInit bool
	isTrial   bool
	memory    int64  // the limit of a trial
	suffix    string // of its project's name, if another instance runs at the same time
}

func (u setup) fills(a staging.Arrival) bool { return u.hasData && !a.IsEmpty }

// isolate also returns the first thing that only a trial withholds from the service, or "".
func (u setup) isolate(s project.Service, group string) (_ project.Service, withheld string) {
	if u.isTrial {
		s, withheld = s.Confined(u.memory)
	}
	if u.skipsInit {
		s = s.WithoutConfigsAt(func(target string) bool { return spec.IsBelow(initScripts, target) })
	}
	if u.isServer {
		s = s.WithoutChecks()
	}
	mounts, lacking := u.mounts(s)
	labels := map[string]string{operation.Label: group, discovery.LabelPrefix + "ignore": "true", "traefik.enable": "false"}
	return s.Isolated(mounts, labels), cmp.Or(withheld, lacking)
}

func (u setup) mounts(s project.Service) (entries []project.VolumeEntry, withheld string) {
	add := func(kind, source, target string) {
		entries = append(entries, project.VolumeEntry{Type: kind, Source: source, Target: target})
	}
	if u.skipsInit {
		add(types.VolumeTypeTmpfs, "", initScripts)
	}
	for _, a := range u.arrivals {
		isMasked := u.skipsInit && spec.IsBelow(initScripts, a.Target)
		if u.fills(a) && !isMasked {
			add(types.VolumeTypeBind, a.Staged, a.Target)
		}
	}
	for _, entry := range s.VolumeEntries() {
		kind, source, target := entry.Type, entry.Source, path.Clean(entry.Target)
		at := slices.IndexFunc(u.arrivals, func(a staging.Arrival) bool { return a.Target == target })
		isVolume := kind == types.VolumeTypeVolume
		isDirOfNode := path.IsAbs(source) || isVolume && s.Volume(source).BoundPath() != ""
		switch {
		case at >= 0 && u.fills(u.arrivals[at]), u.skipsInit && spec.IsBelow(initScripts, target):
		case at >= 0 && isDirOfNode:
			add(types.VolumeTypeBind, u.arrivals[at].Staged, target)
		case isVolume: // the engine gives it the image's owner and files
			add(kind, "", target)
		case !isDirOfNode: // it gets its own copy of the project's files
			entries = append(entries, entry)
		case u.isServer && !entry.ReadOnly && !locate.IsOtherThanDir(source): // for its logs or its socket
			add(types.VolumeTypeTmpfs, "", target)
		case !u.isTrial:
			entry.ReadOnly = true
			entries = append(entries, entry)
		case source != "/etc/localtime" && source != "/etc/timezone":
			withheld = cmp.Or(withheld, source)
		}
	}
	return entries, withheld
}
