package project

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/privateport"
)

// HasPrivatePorts reports whether a service has ports that only the cluster's nodes can connect to.
func (s Service) HasPrivatePorts() bool {
	return slices.ContainsFunc(s.Claims, func(claim string) bool { return strings.HasSuffix(claim, " on "+privateport.Address().String()) })
}
