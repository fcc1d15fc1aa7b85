package delivery

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// maxEarlier is how many bytes of one secret's earlier values a node keeps. It holds at least the last value.
const maxEarlier = secret.MaxSize + 1

func (f files) earlierPath(name string) string {
	return filepath.Join(f.root.Path(local.EarlierSecretsDir), name)
}

// keepForRedaction notes the value that a secret is about to replace. Logs may have that value, and it may still be valid.
func (f files) keepForRedaction(next secret.Secret) error {
	value, _ := os.ReadFile(f.valuePath(next.Name)) // a new secret has none
	if len(value) == 0 || bytes.Equal(value, next.Value) {
		return nil
	}
	earlier, _ := os.ReadFile(f.earlierPath(next.Name)) // it is missing until the first change
	earlier = slices.Concat(earlier, value, []byte("\n"))
	for len(earlier) > maxEarlier {
		_, earlier, _ = bytes.Cut(earlier, []byte("\n"))
	}
	if err := os.MkdirAll(f.root.Path(local.EarlierSecretsDir), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(f.earlierPath(next.Name), earlier, 0o600)
}
