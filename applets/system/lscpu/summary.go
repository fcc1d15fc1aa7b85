package lscpu

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

type field struct {
	Name string `json:"field"`
	Data string `json:"data"`
}

// summary uses the names of util-linux, which scripts search for.
func (h host) summary(cpus []cpu, inBytes bool) (fields []field) {
	add := func(name, data string) {
		if data != "" {
			fields = append(fields, field{name + ":", data})
		}
	}
	info := h.info()
	flags := strings.Fields(cmp.Or(info["flags"], info["features"]))
	addIf := func(flag, name, data string) {
		if slices.Contains(flags, flag) {
			add(name, data)
		}
	}
	threads, sockets := map[int]int{}, 0 // threads by core
	for _, c := range cpus {
		threads[c.core]++
		sockets = max(sockets, c.socket+1)
	}
	add("Architecture", map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH])
	addIf("lm", "CPU op-mode(s)", "32-bit, 64-bit")
	add("Address sizes", info["address sizes"])
	add("Byte Order", "Little Endian")
	add("CPU(s)", strconv.Itoa(len(h.glob(cpuDir+"cpu[0-9]*"))))
	add("On-line CPU(s) list", cpuList(h.read(cpuDir+"online")))
	add("Vendor ID", cmp.Or(info["vendor_id"], info["cpu implementer"]))
	add("Model name", cmp.Or(info["model name"], info["cpu part"]))
	add("CPU family", info["cpu family"])
	add("Model", cmp.Or(info["model"], info["cpu revision"]))
	add("Thread(s) per core", strconv.Itoa(slices.Max(slices.Collect(maps.Values(threads)))))
	add("Core(s) per socket", strconv.Itoa(len(threads)/sockets))
	add("Socket(s)", strconv.Itoa(sockets))
	add("Stepping", info["stepping"])
	for _, bound := range []string{"max", "min"} {
		if kHz, err := strconv.ParseFloat(h.read(cpuDir+"cpu0/cpufreq/cpuinfo_"+bound+"_freq"), 64); err == nil {
			add("CPU "+bound+" MHz", fmt.Sprintf("%.4f", kHz/1000))
		}
	}
	add("BogoMIPS", info["bogomips"])
	add("Flags", strings.Join(flags, " "))
	addIf("vmx", "Virtualization", "VT-x")
	addIf("svm", "Virtualization", "AMD-V")
	addIf("hypervisor", "Virtualization type", "full")
	caches := h.caches()
	for _, name := range slices.Sorted(maps.Keys(caches)) {
		add(name+" cache", describeCache(caches[name], inBytes))
	}
	nodes := h.glob("sys/devices/system/node/node[0-9]*")
	if len(nodes) > 0 {
		add("NUMA node(s)", strconv.Itoa(len(nodes)))
	}
	for _, node := range nodes {
		add("NUMA "+path.Base(node)+" CPU(s)", cpuList(h.read(node+"/cpulist")))
	}
	for _, file := range slices.Sorted(slices.Values(h.glob(cpuDir + "vulnerabilities/*"))) {
		name := strings.ReplaceAll(path.Base(file), "_", " ")
		state := h.read(file)
		if how, isMitigated := strings.CutPrefix(state, "Mitigation:"); isMitigated {
			state = "Mitigation;" + strings.ReplaceAll(how, ":", "")
		}
		add("Vulnerability "+strings.ToUpper(name[:1])+name[1:], state)
	}
	return fields
}

// cpuList writes the kernel's 0-1 as 0,1.
func cpuList(list string) string {
	spans := strings.Split(list, ",")
	for i, span := range spans {
		var first, last int
		if _, err := fmt.Sscanf(span, "%d-%d", &first, &last); err == nil && last == first+1 {
			spans[i] = strings.Replace(span, "-", ",", 1)
		}
	}
	return strings.Join(spans, ",")
}

func describeCache(instances map[string]int, inBytes bool) string {
	kib := 0
	for _, size := range instances {
		kib += size
	}
	size := fmt.Sprint(kib, " KiB")
	if inBytes {
		size = strconv.Itoa(kib << 10)
	} else if kib >= 1024 {
		size = fmt.Sprint(math.Round(float64(kib)*10/1024)/10, " MiB")
	}
	if len(instances) == 1 {
		return size + " (1 instance)"
	}
	return fmt.Sprintf("%s (%d instances)", size, len(instances))
}
