//go:build !client

package sealed

// AcceptKeyFile gives a volume of 0.3.0 the key slot of addKeyFile.
func (v *Volume) AcceptKeyFile() error {
	if v.token.Recovery == Given || len(v.token.Keyslots) > 2 {
		return nil
	}
	if _, err := v.checked("recovery key", recoveryKeyBytes); err != nil {
		return err
	}
	e, err := v.header.Edit(v.key)
	if err != nil {
		return err
	}
	next := v.token
	if err := next.addKeyFile(e); err != nil {
		return err
	}
	return v.update(e, next)
}
