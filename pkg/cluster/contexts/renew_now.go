package contexts

import "context"

// HasSSH reports whether the context has an address at which it logs in, and so can renew itself.
func (c Context) HasSSH() bool {
	addresses, _ := parseAddresses(c.Addresses) // a damaged context has none
	return hasSSH(addresses)
}

// Renew gets a certificate of the present CA, and the list of trusted CAs. It does nothing without an SSH address.
func (c Context) Renew(ctx context.Context) error {
	addresses, err := parseAddresses(c.Addresses)
	if err != nil || !hasSSH(addresses) {
		return err
	}
	return (&Connection{context: c, addresses: addresses}).renew(ctx)
}
