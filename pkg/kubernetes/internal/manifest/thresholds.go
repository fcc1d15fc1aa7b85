package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A Resource is something that pods can use up, of which the node keeps a part for itself.
type Resource struct{ Total, Reserved uint64 }

// Resources are those of a node. The kubelet's statistics include the reserved parts.
type Resources struct {
	NodeBytes, NodeInodes   Resource // of the file system with the pods' volumes and logs
	ImageBytes, ImageInodes Resource // of that with the images and the containers' layers
	PIDs                    uint64
}

// reservedPIDs is the default of systemReserved's pid.
const reservedPIDs = 1000

// kubeletSettings are the fields of a KubeletConfiguration that Thresholds reads and writes.
type kubeletSettings struct {
	APIVersion     string            `yaml:"apiVersion"`
	Kind           string            `yaml:"kind"`
	Hard           map[string]string `yaml:"evictionHard"`
	Soft           map[string]string `yaml:"evictionSoft,omitempty"`
	MergeDefaults  bool              `yaml:"mergeDefaultEvictionSettings,omitempty"`
	ImageGCHigh    *int              `yaml:"imageGCHighThresholdPercent"`
	ImageGCLow     *int              `yaml:"imageGCLowThresholdPercent"`
	SystemReserved map[string]string `yaml:"systemReserved"`
}

// defaultEviction has the kubelet's own defaults, and one for PIDs, for which it has none.
func defaultEviction() map[string]string {
	return map[string]string{
		"memory.available": "100Mi", "pid.available": "5%",
		"nodefs.available": "10%", "nodefs.inodesFree": "5%", "imagefs.available": "15%", "imagefs.inodesFree": "5%",
	}
}

// Thresholds returns a drop-in for the kubelet's configuration, in which each threshold counts from
// the node's reserve and not from zero. The kubelet then collects images and evicts pods BEFORE the
// reserve stops the writes of all of them.
func Thresholds(config []byte, r Resources) ([]byte, error) {
	var s kubeletSettings
	if err := yaml.Unmarshal(config, &s); err != nil {
		return nil, err
	}
	s.Hard = hardThresholds(s)
	s.SystemReserved = withDefaults(s.SystemReserved, map[string]string{"memory": "512Mi", "pid": strconv.Itoa(reservedPIDs)})
	pids, err := parseQuantity(s.SystemReserved["pid"])
	if err != nil {
		return nil, fmt.Errorf("systemReserved's pid: %w", err)
	}
	// Memory is not here, because the kubelet compares the pods' use with what systemReserved leaves them.
	resources := map[string]Resource{
		"nodefs.available": r.NodeBytes, "nodefs.inodesFree": r.NodeInodes,
		"imagefs.available": r.ImageBytes, "imagefs.inodesFree": r.ImageInodes,
		"pid.available": {Total: r.PIDs, Reserved: pids},
	}
	for _, thresholds := range []map[string]string{s.Hard, s.Soft} {
		for signal, value := range thresholds {
			thresholds[signal], err = resources[signal].shift(value)
			if err != nil {
				return nil, fmt.Errorf("the threshold %s: %w", signal, err)
			}
		}
	}
	high, low := *cmp.Or(s.ImageGCHigh, new(85)), *cmp.Or(s.ImageGCLow, new(80))
	if high != 100 { // that turns collection off
		high = max(1, r.ImageBytes.percentOfTotal(high))
		low = min(r.ImageBytes.percentOfTotal(low), high-1) // the kubelet insists
	}
	s.ImageGCHigh, s.ImageGCLow = &high, &low
	return yaml.Marshal(s)
}

// hardThresholds keeps the defaults that guard the reserves. The kubelet would drop all of its
// defaults as soon as one threshold is given.
func hardThresholds(s kubeletSettings) map[string]string {
	defaults := defaultEviction()
	if s.Hard != nil && !s.MergeDefaults {
		delete(defaults, "memory.available")
	}
	return withDefaults(s.Hard, defaults)
}

func withDefaults(given, defaults map[string]string) map[string]string {
	maps.Copy(defaults, given)
	return defaults
}

func (r Resource) usable() uint64 { return r.Total - min(r.Total, r.Reserved) }

// percentOfTotal converts a percentage of the usable part.
func (r Resource) percentOfTotal(percent int) int {
	if r.Total == 0 {
		return percent
	}
	return int(uint64(percent) * r.usable() / r.Total)
}

// shift returns a threshold of free space, inodes or PIDs with the reserve added.
func (r Resource) shift(threshold string) (string, error) {
	isOff := threshold == "0%" || threshold == "100%"
	if r.Reserved == 0 || isOff {
		return threshold, nil
	}
	number, isPercentage := strings.CutSuffix(threshold, "%")
	if !isPercentage {
		free, err := parseQuantity(threshold)
		return strconv.FormatUint(r.Reserved+free, 10), err
	}
	percent, err := strconv.ParseFloat(number, 64)
	inRange := percent >= 0 && percent <= 100
	if err != nil || !inRange {
		return "", fmt.Errorf("invalid percentage %q", threshold)
	}
	return strconv.FormatUint(r.Reserved+uint64(float64(r.usable())*percent/100), 10), nil
}

// parseQuantity reads a quantity of Kubernetes, such as 500Mi, 1.5G or 1e9, up to the suffixes T and Ti.
func parseQuantity(text string) (uint64, error) {
	units := map[string]float64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
	number := strings.TrimRight(text, "kKMGTi")
	unit, knownUnit := units[text[len(number):]]
	value, err := strconv.ParseFloat(number, 64)
	inRange := value >= 0 && value*unit < math.MaxInt64/2
	if err != nil || !knownUnit || !inRange {
		return 0, fmt.Errorf("invalid quantity %q", text)
	}
	return uint64(value * unit), nil
}
