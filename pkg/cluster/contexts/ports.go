package contexts

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/openssh"
)

func hasDirect(addresses []address) bool {
	return slices.ContainsFunc(addresses, func(a address) bool { return !a.isSSH })
}

// OpenPorts has a lone node open the cluster's ports, if the context has its first address without SSH.
// former are the addresses that it had before. Trying the new address shows whether that has worked.
func (c Context) OpenPorts(ctx context.Context, former []string) {
	now, _ := parseAddresses(c.Addresses) // Try reports it
	before, _ := parseAddresses(former)   // a damaged context has none
	cert, err := c.Certificate()
	if err != nil || !hasDirect(now) || hasDirect(before) {
		return
	}
	command := openssh.AsRoot("nodectl", "credentials", "--route=direct", cert.Subject.SerialNumber)
	for _, a := range slices.Concat(now, before) {
		if !a.isSSH {
			continue
		}
		if _, err := a.login(false).Output(ctx, nil, command...); err == nil {
			return
		}
	}
}
