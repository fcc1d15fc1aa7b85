package spec

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// CgroupAnnotation begins the annotations that set a file of the container's cgroup, such as
// io.corebox.cgroup.memory.high. Quadlet units use them for the limits that Docker's API lacks.
const CgroupAnnotation = "io.corebox.cgroup."

// CgroupFiles returns the settings of cgroup v2 that annotations ask for. A limit on memory is
// a number of bytes, or a percentage of hostMemory.
func CgroupFiles(annotations map[string]string, hostMemory uint64) (map[string]string, error) {
	files := map[string]string{}
	for key, value := range annotations {
		file, isCgroup := strings.CutPrefix(key, CgroupAnnotation)
		if !isCgroup {
			continue
		}
		switch file {
		case "memory.max", "memory.high", "memory.low", "memory.min", "memory.swap.max":
			if digits, isShare := strings.CutSuffix(value, "%"); isShare {
				percent, err := strconv.ParseFloat(digits, 64)
				if err != nil || math.IsNaN(percent) || percent < 0 || percent > 100 {
					return nil, invalid("invalid annotation %s: %q is not a percentage", key, value)
				}
				value = fmt.Sprint(uint64(float64(hostMemory) * percent / 100))
			}
		case "cpu.weight":
		default:
			return nil, invalid("invalid annotation %s: only limits on memory, and cpu.weight, can be set", key)
		}
		if _, err := strconv.ParseUint(value, 10, 64); err != nil {
			return nil, invalid("invalid annotation %s: %q is not a number", key, value)
		}
		files[file] = value
	}
	return files, nil
}
