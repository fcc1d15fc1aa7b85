package authority

import (
	"context"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

type (
	// A Secret is a value for the nodes of a selector, with the settings of its file.
	Secret = secret.Secret
	// A SecretSpec is all of a Secret but its value.
	SecretSpec = secret.Spec
	// A SecretState says how far a secret has come on one node.
	SecretState = secret.State
)

// The states of a secret on a node whose labels match.
const (
	SecretDelivered = secret.Delivered
	SecretPending   = secret.Pending
	SecretFailed    = secret.Failed
	SecretNodeDown  = secret.Down
	SecretWithheld  = secret.Withheld
)

// MaxSecretSize is the limit of a secret's value, in bytes.
const MaxSecretSize = secret.MaxSize

// CheckSecretName accepts the name of a secret.
func CheckSecretName(name string) error { return secret.CheckName(name) }

// SetSecret creates or changes a secret. edit gets the current one, whose Version is empty if there
// is none, and may be called more than once.
func (a Authority) SetSecret(ctx context.Context, name string, edit func(*Secret) error) (SecretSpec, error) {
	return secret.Set(ctx, a.Store, name, a.Now(), edit)
}

// DeleteSecret removes a secret from the store, and so from the nodes.
func (a Authority) DeleteSecret(ctx context.Context, name string) error {
	return secret.Delete(ctx, a.Store, name)
}

// Secrets lists the secrets without their values.
func (a Authority) Secrets(ctx context.Context) ([]SecretSpec, error) {
	return secret.List(ctx, a.Store)
}

// SecretProgress returns the state of a secret on each of the nodes whose labels match, by name.
func SecretProgress(s SecretSpec, nodes []registry.Entry) map[string]SecretState {
	return secret.Progress(s, nodes)
}
