package spec

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
)

// checkRanges refuses the limits that dockerd refuses for a new container. It is not part of
// Resources, because stored containers with such limits must still start.
func checkRanges(r *container.Resources) error {
	const shortest, longest = 1000, 1000_000 // microseconds
	switch {
	case r.MemoryReservation != 0 && r.MemoryReservation < minMemory:
		return invalid("Minimum memory reservation allowed is 6MB")
	case r.Memory > 0 && r.MemoryReservation > r.Memory:
		return invalid("Minimum memory limit can not be less than memory reservation limit, see usage")
	case r.MemorySwappiness != nil && (*r.MemorySwappiness < -1 || *r.MemorySwappiness > 100): // -1 is unset
		return invalid("invalid value: %d, valid memory swappiness range is 0-100", *r.MemorySwappiness)
	case r.CPUPeriod != 0 && (r.CPUPeriod < shortest || r.CPUPeriod > longest):
		return invalid("CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)")
	case r.CPUQuota > 0 && r.CPUQuota < shortest:
		return invalid("CPU cfs quota can not be less than 1ms (i.e. 1000)")
	}
	names := strings.Fields("as core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack")
	for _, u := range r.Ulimits {
		if u != nil && !slices.Contains(names, strings.ToLower(u.Name)) {
			return invalid("invalid ulimit type: %s", u.Name)
		}
	}
	return nil
}
