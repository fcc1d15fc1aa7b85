package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"tags.cncf.io/container-device-interface/pkg/parser"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const cdiDriver = "cdi"

// gpuKinds returns the kinds of CDI devices that can serve a request of --gpus, or nil.
func gpuKinds(r container.DeviceRequest) []string {
	if !slices.Contains(slices.Concat(r.Capabilities...), "gpu") {
		return nil
	}
	switch r.Driver {
	case "":
		return []string{"nvidia.com/gpu", "amd.com/gpu"}
	case "nvidia", "amd":
		return []string{r.Driver + ".com/gpu"}
	}
	return nil
}

func checkDeviceRequests(requests []container.DeviceRequest) error {
	for _, r := range requests {
		switch {
		case r.Driver != cdiDriver && gpuKinds(r) == nil:
			return invalid("could not select device driver %q with capabilities: %v", r.Driver, r.Capabilities)
		case len(r.Options) > 0:
			return invalid("invalid device request: CDI devices take no options")
		case r.Count != 0 && len(r.DeviceIDs) > 0:
			return invalid("cannot set both Count and DeviceIDs on device request")
		case r.Driver == cdiDriver && r.Count != 0:
			return invalid("invalid device request: CDI devices are requested by name, not by count")
		}
		for _, name := range r.DeviceIDs {
			if r.Driver == cdiDriver && !parser.IsQualifiedName(name) {
				return invalid("invalid CDI device %q: use a name like vendor.example/class=name", name)
			}
		}
	}
	return nil
}

// CDINames returns the qualified names of the CDI devices that requests stand for. available has
// the names of those on the host, from which the vendor of GPUs is chosen.
func CDINames(requests []container.DeviceRequest, available []string) (names []string, err error) {
	for _, r := range requests {
		more := r.DeviceIDs
		if r.Driver != cdiDriver {
			more, err = gpuNames(r, available)
			if err != nil {
				return nil, err
			}
		}
		names = lists.AppendNew(names, more...)
	}
	return names, nil
}

func gpuNames(r container.DeviceRequest, available []string) (names []string, err error) {
	kinds := gpuKinds(r)
	at := slices.IndexFunc(kinds, func(kind string) bool {
		return slices.ContainsFunc(available, func(name string) bool { return strings.HasPrefix(name, kind+"=") })
	})
	if at < 0 {
		return nil, invalid("no CDI specification describes %s: generate one with the vendor's container toolkit", strings.Join(kinds, " or "))
	}
	if r.Count > len(available) {
		return nil, invalid("the host has fewer than %d GPUs", r.Count)
	}
	prefix := kinds[at] + "="
	if r.Count < 0 {
		return []string{prefix + "all"}, nil
	}
	for _, id := range r.DeviceIDs {
		names = append(names, prefix+id)
	}
	for n := range r.Count {
		names = append(names, prefix+strconv.Itoa(n))
	}
	return names, nil
}
