package lscpu

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

const cpuDir = "sys/devices/system/cpu/"

// A host is a root directory. What its kernel does not report reads as empty.
type host struct{ root fs.FS }

func (h host) read(name string) string {
	text, _ := fs.ReadFile(h.root, name)
	return strings.TrimSpace(string(text))
}

// glob sorts cpu2 before cpu10.
func (h host) glob(pattern string) []string {
	names, _ := fs.Glob(h.root, pattern) // the patterns are valid
	slices.SortStableFunc(names, func(a, b string) int { return len(a) - len(b) })
	return names
}

// A cpu is a thread that is online. Cores and sockets are numbered in the order of their first threads.
type cpu struct {
	number, core, socket int
	node                 string
}

type numbering map[string]int

func (n numbering) of(key string) int {
	if _, known := n[key]; !known {
		n[key] = len(n)
	}
	return n[key]
}

func (h host) cpus() (all []cpu) {
	cores, sockets := numbering{}, numbering{}
	for _, dir := range h.glob(cpuDir + "cpu[0-9]*") {
		number, err := strconv.Atoi(strings.TrimPrefix(dir, cpuDir+"cpu"))
		if err != nil || h.read(dir+"/online") == "0" {
			continue
		}
		c := cpu{number: number, core: cores.of(h.read(dir + "/topology/thread_siblings_list")), socket: sockets.of(h.read(dir + "/topology/core_siblings_list"))}
		for _, node := range h.glob(dir + "/node[0-9]*") {
			c.node = strings.TrimPrefix(path.Base(node), "node")
		}
		all = append(all, c)
	}
	return all
}

// info has the first CPU's part of /proc/cpuinfo, with keys in lower case.
func (h host) info() map[string]string {
	info := map[string]string{}
	first, _, _ := strings.Cut(h.read("proc/cpuinfo"), "\n\n")
	for line := range strings.Lines(first) {
		key, value, _ := strings.Cut(line, ":")
		info[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
	}
	return info
}

// caches has, by a name such as L1d, the KiB of each instance by the CPUs that share it.
func (h host) caches() map[string]map[string]int {
	caches := map[string]map[string]int{}
	for _, dir := range h.glob(cpuDir + "cpu[0-9]*/cache/index*") {
		size, err := strconv.Atoi(strings.TrimSuffix(h.read(dir+"/size"), "K"))
		if err != nil {
			continue
		}
		name := "L" + h.read(dir+"/level") + map[string]string{"Data": "d", "Instruction": "i"}[h.read(dir+"/type")]
		if caches[name] == nil {
			caches[name] = map[string]int{}
		}
		caches[name][h.read(dir+"/shared_cpu_list")] = size
	}
	return caches
}
