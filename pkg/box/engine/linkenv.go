package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
)

// linkEnv returns the variables with which dockerd describes the containers that one is linked to.
func (e *Engine) linkEnv(r *Record) (env []string) {
	for _, alias := range slices.Sorted(maps.Keys(r.Links)) {
		c, err := e.Find(r.Links[alias])
		if err != nil {
			continue
		}
		other := c.Record()
		bridge := other.Networks[network.NetworkBridge]
		if bridge == nil || !bridge.IPAddress.IsValid() {
			continue
		}
		prefix := strings.ToUpper(strings.ReplaceAll(alias, "-", "_"))
		env = append(env, fmt.Sprintf("%s_NAME=/%s/%s", prefix, r.Name, alias))
		ports := slices.SortedFunc(maps.Keys(other.Config.ExposedPorts), func(a, b network.Port) int {
			return cmp.Or(cmp.Compare(a.Num(), b.Num()), cmp.Compare(a.Proto(), b.Proto()))
		})
		for i, port := range ports {
			url := fmt.Sprintf("%s://%s:%d", port.Proto(), bridge.IPAddress, port.Num())
			if i == 0 {
				env = append(env, prefix+"_PORT="+url)
			}
			name := fmt.Sprintf("%s_PORT_%d_%s", prefix, port.Num(), strings.ToUpper(string(port.Proto())))
			env = append(env, name+"="+url, name+"_ADDR="+bridge.IPAddress.String(), fmt.Sprint(name, "_PORT=", port.Num()), name+"_PROTO="+string(port.Proto()))
		}
		for _, variable := range other.Config.Env {
			name, _, hasValue := strings.Cut(variable, "=")
			if hasValue && name != "HOME" && name != "PATH" {
				env = append(env, prefix+"_ENV_"+variable)
			}
		}
	}
	return env
}
