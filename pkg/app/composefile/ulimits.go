package composefile

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
)

// checkUlimits refuses the limits with which no kernel would start a container.
func (d *draft) checkUlimits() error {
	for _, name := range slices.Sorted(maps.Keys(d.config.Ulimits)) {
		limit := d.config.Ulimits[name]
		soft, hard := uint64(cmp.Or(limit.Soft, limit.Single)), uint64(cmp.Or(limit.Hard, limit.Single)) // -1 is the largest
		if soft > hard {
			return fmt.Errorf("ulimits.%s: the soft limit is above the hard limit", name)
		}
		if name == "nofile" && hard >= math.MaxInt32 {
			return fmt.Errorf("ulimits.%s cannot be unlimited, or above the kernel's fs.nr_open; use a number such as 1048576", name)
		}
	}
	return nil
}
