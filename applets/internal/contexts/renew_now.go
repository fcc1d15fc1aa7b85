package contexts

import "context"

// Renew gets a certificate of the present CA, and the list of trusted CAs. It does nothing without an SSH address.
func (c Context) Renew(ctx context.Context) error {
	addresses, err := parseAddresses(c.Addresses)
	if err != nil || !hasSSH(addresses) {
		return err
	}
	return (&Connection{context: c, addresses: addresses}).renew(ctx)
}
