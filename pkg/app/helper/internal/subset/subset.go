// Package subset selects a service of a Compose project, at a cost that does not depend on the other services. Package
// composefile calls it on the workstation, and package engine on a node.
package subset

import "github.com/compose-spec/compose-go/v2/types"

// Only returns a deep copy of a project that has one service, without its dependencies.
func Only(all *types.Project, service string) (*types.Project, error) {
	one := *all // the library would copy the whole project for each service that it leaves out
	one.Services = types.Services{}
	if config, exists := all.Services[service]; exists {
		one.Services[service] = config
	}
	return one.WithSelectedServices([]string{service}, types.IgnoreDependencies)
}
