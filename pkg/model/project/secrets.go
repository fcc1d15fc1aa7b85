package project

import (
	"fmt"
	"maps"
	"slices"
)

// ClusterSecrets returns the names of the cluster's secrets that a service needs, also for its registry.
func (s Service) ClusterSecrets() []string {
	names := slices.Sorted(maps.Values(s.Secrets))
	if s.RegistryAuth != "" {
		names = append(names, s.RegistryAuth)
	}
	return names
}

// LacksSecret returns the error for one of ClusterSecrets that does not exist.
func (s Service) LacksSecret(name string) error {
	return fmt.Errorf("service %s needs the secret %s, which the cluster does not have; create it with 'nodectl secret set %[2]s'", s.Name, name)
}
