package runner

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	discovery "github.com/corebox-os/corebox/pkg/cluster/service"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
)

// only returns the facts about one container.
func only(id string, facts condition.Facts) condition.Facts {
	facts.Containers = slices.DeleteFunc(slices.Clone(facts.Containers), func(c container.InspectResponse) bool { return c.ID != id })
	return facts
}

// serves is reached by a container that is healthy, and accepts connections on its published ports.
func serves(id string) goal {
	return func(w condition.Want, facts condition.Facts) condition.Finding {
		facts = only(id, facts)
		if len(facts.Containers) == 0 {
			return condition.Finding{Problem: "has lost its new container", Final: true}
		}
		w.Scale, w.MayEnd, w.Stopped = 1, false, nil
		if f := healthy(w, facts); f.Problem != "" {
			return f
		}
		return listens(facts.Containers[0])
	}
}

// keepsServing is reached once serves has held for a while, without a restart. In that time the
// container is also registered for discovery, BEFORE the old one is withdrawn.
func keepsServing(id string, mayEnd bool) goal {
	var since time.Time
	var starts string
	return func(w condition.Want, facts condition.Facts) condition.Finding {
		facts, w.Scale = only(id, facts), 1
		if mayEnd && completed(w, facts).Problem == "" {
			return condition.Finding{}
		}
		f := serves(id)(w, facts)
		if now := startsOf(w, facts); f.Problem != "" || now != starts {
			since, starts = time.Now(), now
		}
		if f.Problem == "" && time.Since(since) < steady {
			f.Problem = "has not kept running"
		}
		return f
	}
}

// listens connects to the container's own address, because the node's ports lead to the old container.
func listens(c container.InspectResponse) condition.Finding {
	isExempt := func(scope string) bool {
		ignored, _ := strconv.ParseBool(c.Config.Labels[discovery.LabelPrefix+scope+"ignore"]) // false if it is absent
		return ignored
	}
	for port, bindings := range c.NetworkSettings.Ports {
		number := strconv.Itoa(int(port.Num()))
		if port.Proto() != network.TCP || len(bindings) == 0 || isExempt("") || isExempt(number+".") {
			continue
		}
		accepts := slices.ContainsFunc(slices.Collect(maps.Values(c.NetworkSettings.Networks)), func(e *network.EndpointSettings) bool {
			return connects(e.IPAddress, port.Num()) || connects(e.GlobalIPv6Address, port.Num())
		})
		if !accepts {
			return condition.Finding{Problem: "has not opened its port " + number, Detail: "; the label " + discovery.LabelPrefix + number + ".ignore=true exempts it"}
		}
	}
	return condition.Finding{}
}

func connects(address netip.Addr, port uint16) bool {
	if !address.IsValid() {
		return false
	}
	conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(address, port).String(), time.Second)
	return err == nil && conn.Close() == nil
}
