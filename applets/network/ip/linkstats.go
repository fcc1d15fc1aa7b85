package ip

import (
	"encoding/binary"
	"fmt"

	"golang.org/x/sys/unix"
)

// A counter is one column of the statistics. at is its place in struct rtnl_link_stats64.
// JSON has another value than the table in two columns; its place is then in keyAt.
type counter struct {
	title, key string
	at, keyAt  int
}

func received() []counter {
	return []counter{{"bytes", "bytes", 2, 2}, {"packets", "packets", 0, 0}, {"errors", "errors", 4, 4}, {"dropped", "dropped", 6, 6}, {"missed", "over_errors", 15, 11}, {"mcast", "multicast", 8, 8}}
}

func receiveErrors() []counter {
	return []counter{{"length", "length_errors", 10, 10}, {"crc", "crc_errors", 12, 12}, {"frame", "frame_errors", 13, 13}, {"fifo", "fifo_errors", 14, 14}, {"overrun", "missed_errors", 11, 15}}
}

func sent() []counter {
	return []counter{{"bytes", "bytes", 3, 3}, {"packets", "packets", 1, 1}, {"errors", "errors", 5, 5}, {"dropped", "dropped", 7, 7}, {"carrier", "carrier_errors", 17, 17}, {"collsns", "collisions", 9, 9}}
}

func sendErrors() []counter {
	return []counter{{"aborted", "aborted_errors", 16, 16}, {"fifo", "fifo_errors", 18, 18}, {"window", "window_errors", 20, 20}, {"heartbt", "heartbeat_errors", 19, 19}, {"transns", "carrier_changes", -1, -1}}
}

// linkStats prints the packet counters as a small table, each column as wide as its
// widest number.
func (t *tool) linkStats(r *record, l link) {
	raw := l.Attrs[unix.IFLA_STATS64]
	value := func(at int) uint64 {
		if at < 0 {
			return l.Attrs.Uint(unix.IFLA_CARRIER_CHANGES)
		}
		if len(raw) < 8*(at+1) {
			return 0
		}
		return binary.NativeEndian.Uint64(raw[8*at:])
	}
	widths := []int{len("RX errors:"), len("packets"), len("errors"), len("dropped"), len("heartbt"), len("overrun")}
	grow := func(first int, columns []counter) {
		for i, c := range columns {
			widths[first+i] = max(widths[first+i], len(fmt.Sprint(value(c.at))))
		}
	}
	grow(0, received())
	grow(0, sent())
	if t.stats > 1 {
		grow(1, receiveErrors())
		grow(1, sendErrors())
	}
	all := object{}
	for _, side := range []struct {
		name, key      string
		counts, errors []counter
	}{{"RX", "rx", received(), receiveErrors()}, {"TX", "tx", sent(), sendErrors()}} {
		members := object{}
		// The last column is for compressed packets, which only old modems have.
		r.printf("\n    %s:%*s", side.name, widths[0]-3, "bytes")
		for i, c := range side.counts[1:] {
			r.printf(" %*s", widths[i+1], c.title)
		}
		r.printf(" %*s\n    ", len("compressed"), "")
		for i, c := range side.counts {
			r.printf("%*d ", widths[i], value(c.at))
			members.set(c.key, value(c.keyAt))
		}
		if t.stats > 1 {
			r.printf("\n    %s errors:", side.name)
			for i, c := range side.errors {
				r.printf(" %*s", widths[i+1], c.title)
			}
			r.printf("\n    %*s", widths[0], "")
			for i, c := range side.errors {
				r.printf(" %*d", widths[i+1], value(c.at))
				members.set(c.key, value(c.keyAt))
			}
			r.printf(" ")
		}
		all.set(side.key, members)
	}
	r.set("stats64", all)
}
