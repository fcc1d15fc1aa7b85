//go:build !client

package templater

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

// Secrets gives a job the secrets of the node. The zero value gives it none.
type Secrets struct {
	dir   string
	stamp string // of the files, so that a job with older ones compares unequal
}

// AllowSecrets gives the job the secrets of the node if it uses any and may. Its paths include root.
func (j *Job) AllowSecrets(root local.Root) error {
	if !render.UsesSecrets(j.Text) {
		return nil
	}
	onNode := j.Template
	relative, err := filepath.Rel(root.Path("/"), j.Destination)
	if err != nil {
		return err
	}
	onNode.Destination = "/" + relative
	if err := onNode.CheckSecrets(j.Text); err != nil {
		return err
	}
	j.Secrets = Secrets{dir: root.Path(local.SecretsDir)}
	j.Secrets.Refresh()
	return nil
}

// Refresh changes s if a secret has arrived, changed or gone.
func (s *Secrets) Refresh() {
	if s.dir == "" {
		return
	}
	var stamp strings.Builder
	entries, _ := os.ReadDir(s.dir) // it is missing until a secret arrives
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			fmt.Fprintln(&stamp, entry.Name(), stat.Ino, stat.Mtim)
		}
	}
	s.stamp = stamp.String()
}

// withSecrets is a render.SecretSource.
type withSecrets struct {
	*Snapshot
	secrets Secrets
}

func (w withSecrets) Secret(name string) (string, error) {
	if err := secret.CheckName(name); err != nil {
		return "", err
	}
	if w.secrets.dir == "" {
		return "", errors.New("this template may not use secrets")
	}
	value, err := os.ReadFile(filepath.Join(w.secrets.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", errors.New("this node does not have it")
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return "", failed.Err
	}
	return string(value), err
}
