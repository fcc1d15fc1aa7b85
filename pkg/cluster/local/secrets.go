package local

import (
	"errors"
	"os"
)

// The directories of the secrets that this node was given. Each has a file for each secret.
const (
	SecretsDir     = "/run/corebox/secrets"       // the values
	SecretStateDir = "/run/corebox/secrets.state" // their versions, and the restarts that are owed
)

// RemoveSecrets deletes all secrets from a node that is no longer a member.
func (r Root) RemoveSecrets() error {
	return errors.Join(os.RemoveAll(r.Path(SecretsDir)), os.RemoveAll(r.Path(SecretStateDir)))
}
