package network

import "slices"

// A family is IPv4 or IPv6, named by the section in which a link learns its routes.
type family string

const (
	familyIPv4 family = "DHCPv4"
	familyIPv6 family = "IPv6AcceptRA"
)

func (f family) isDefault(r route) bool {
	return r.to.Bits() == 0 && r.to.Addr().Is4() == (f == familyIPv4)
}

func (r route) hasMetric() bool {
	return slices.ContainsFunc(r.settings, func(s setting) bool { return s.key == "Metric" })
}

func (l *link) hasLearnedMetric(f family) bool {
	return slices.ContainsFunc(l.settings, func(s setting) bool { return s.section == string(f) && s.key == "RouteMetric" })
}

func (r reader) learnedMetric(l *link, f family, n *node) {
	if n != nil {
		l.set(string(f), "RouteMetric", unsigned(r, n))
	}
}

func (l *link) learnsRoutes(f family) bool {
	if f == familyIPv4 {
		return l.dhcp4
	}
	return l.acceptsRA()
}

// ranks reports whether a description gives a metric to a default route.
func (c *Config) ranks(f family) bool {
	ranked := func(r route) bool { return f.isDefault(r) && r.hasMetric() }
	return slices.ContainsFunc(c.links, func(l *link) bool { return l.hasLearnedMetric(f) || slices.ContainsFunc(l.routes, ranked) })
}

// completeMetrics gives a format's own metrics to the default routes that have none, if others
// have one. Otherwise a backup link with the metric 200 would win over networkd's 1024. static
// says whether the format has a metric for static routes too.
func (c *Config) completeMetrics(metric func(kind) string, static bool) {
	for _, f := range []family{familyIPv4, familyIPv6} {
		if !c.ranks(f) {
			continue
		}
		for _, l := range c.links {
			if l.learnsRoutes(f) && !l.hasLearnedMetric(f) {
				l.set(string(f), "RouteMetric", metric(l.kind))
			}
			for i, r := range l.routes {
				if static && f.isDefault(r) && !r.hasMetric() {
					l.routes[i].settings = append(slices.Clip(r.settings), setting{"Route", "Metric", metric(l.kind)})
				}
			}
		}
	}
}

func netplanMetrics(kind) string { return "100" }

func keyfileMetrics(k kind) string {
	return map[kind]string{ethernet: "100", bond: "300", vlan: "400", bridge: "425"}[k]
}
