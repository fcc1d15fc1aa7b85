package spec

import (
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// ApplyDefaults adds a daemon's settings to a configuration that Make has not made: a seccomp
// profile as in Input.Seccomp, and those ulimits that the configuration does not set.
func ApplyDefaults(s *specs.Spec, seccomp string, ulimits []*container.Ulimit) error {
	limits, err := rlimits(ulimits)
	if err != nil {
		return err
	}
	for _, limit := range limits {
		if !slices.ContainsFunc(s.Process.Rlimits, func(own specs.POSIXRlimit) bool { return own.Type == limit.Type }) {
			s.Process.Rlimits = append(s.Process.Rlimits, limit)
		}
	}
	if seccomp == "" {
		return nil
	}
	s.Linux.Seccomp = nil
	return security{seccomp: seccomp}.filter(s)
}
