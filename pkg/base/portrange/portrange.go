// Package portrange joins consecutive ports, because Compose and the engine list each port of a range by itself.
// Plans and the status use it to show a range as one item. It does not parse ranges.
package portrange

import (
	"cmp"
	"slices"
)

// shortest is the least number of ports that are joined. Fewer are more likely neighbours by chance, such as 8080 and 8081.
const shortest = 4

// A Range has the indexes of its lowest and its highest port. They are equal for a single port.
type Range struct{ First, Last int }

// Join returns the ranges of some ports, in the order of their first ports. Ports are joined if split gives them the same
// kind and consecutive numbers. A port with the number 0 stays single.
func Join[P any, K comparable](ports []P, split func(P) (kind K, number uint16)) (all []Range) {
	numbers, byKind := make([]int, len(ports)), map[K][]int{}
	for at, p := range ports {
		kind, number := split(p)
		if number == 0 {
			all = append(all, Range{at, at})
			continue
		}
		numbers[at] = int(number)
		byKind[kind] = append(byKind[kind], at)
	}
	for _, rest := range byKind {
		slices.SortStableFunc(rest, func(a, b int) int { return cmp.Compare(numbers[a], numbers[b]) })
		for len(rest) > 0 {
			length := 1
			for length < len(rest) && numbers[rest[length]] == numbers[rest[0]]+length {
				length++
			}
			if length < shortest {
				length = 1
			}
			all = append(all, Range{rest[0], rest[length-1]})
			rest = rest[length:]
		}
	}
	slices.SortFunc(all, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	return all
}
