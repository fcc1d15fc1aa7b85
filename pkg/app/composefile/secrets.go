package composefile

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (d *draft) takeConfigs() error {
	for _, key := range slices.Sorted(maps.Keys(d.alone.Configs)) {
		config := d.alone.Configs[key]
		switch {
		case bool(config.External):
			return fmt.Errorf("the config %s is external, and the cluster has no configs; give it a file or content, or make it a secret", key)
		case config.Environment != "" && config.Content == "":
			return fmt.Errorf("the config %s needs the variable %s, which is not set", key, config.Environment)
		case config.Environment != "":
			if err := d.dollars.check(config.Environment, config.Content); err != nil {
				return err
			}
			config.Environment = ""
			d.Hidden = append(d.Hidden, config.Content)
		case config.File != "":
			name := path.Join("configs", key)
			d.trail.noteOrigin(name, d.written.Configs[key].File, config.File)
			info, err := os.Stat(config.File)
			if err == nil {
				err = d.pack(config.File, name, info, false)
			}
			if err != nil {
				return fmt.Errorf("cannot read the config %s: %w", key, err)
			}
			config.File = onNode(name)
		}
		d.alone.Configs[key] = config
	}
	return nil
}

func (d *draft) takeSecrets() error {
	d.Secrets, d.Variables = map[string]string{}, map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(d.alone.Secrets)) {
		secret := d.alone.Secrets[key]
		switch {
		case bool(secret.External) && !isSecretName(secret.Name):
			return fmt.Errorf("%q is not the name of a secret of the cluster", secret.Name)
		case bool(secret.External):
			d.Secrets[key] = secret.Name
			delete(d.alone.Secrets, key) // the node adds it
			continue
		case secret.Environment != "" && secret.Content == "":
			return fmt.Errorf("the secret %s needs the variable %s, which is not set", key, secret.Environment)
		case secret.Environment != "":
			if err := d.dollars.check(secret.Environment, secret.Content); err != nil {
				return err
			}
			secret.Environment = "COREBOX_SECRET_" + key
			d.Variables[secret.Environment] = secret.Content
			d.Hidden = append(d.Hidden, secret.Content)
		default:
			name := path.Join("secrets", key)
			d.trail.noteOrigin(name, d.written.Secrets[key].File, secret.File)
			if err := d.packSecret(secret.File, name); err != nil {
				return fmt.Errorf("cannot read the secret %s: %w", key, err)
			}
			secret.File = onNode(name)
		}
		d.alone.Secrets[key] = secret
	}
	return nil
}

// packSecret keeps the readers that the file has under Compose, which mounts it as it is. On the node only root gets to it.
func (d *draft) packSecret(source, name string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	mode := hostfile.Mode(os.DirFS(filepath.Dir(source)), filepath.Base(source), info).Perm()
	if project.IsReadableByAll(mode) {
		mode = 0o444
	} else {
		d.keepReaders(source, name, mode, info)
	}
	return d.packFile(source, name, mode)
}

// checkSecrets comes BEFORE the build, which may take long. The placement checks later that the nodes get each secret.
func (r *reader) checkSecrets(services []project.Service) error {
	for _, s := range services {
		for _, name := range s.ClusterSecrets() {
			if r.request.Secrets != nil && !slices.Contains(r.request.Secrets, name) {
				return s.LacksSecret(name)
			}
		}
	}
	return nil
}
