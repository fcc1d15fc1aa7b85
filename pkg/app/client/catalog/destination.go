package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// minPassword makes up for the speed of the hash, with which a node could test guesses against an application's password.
const minPassword = 12

// A Destination is the cluster's setting for backups as the operator gives it. Its JSON has the keys of x-corebox.backup.
type Destination struct {
	Repository  string            `json:"repository"`
	Password    string            `json:"password"`
	Environment map[string]string `json:"environment,omitempty"`
	// These have the absolute paths of files of this host.
	SSHKey     string            `json:"ssh-key,omitempty"`
	KnownHosts string            `json:"known-hosts,omitempty"`
	CACert     string            `json:"ca-cert,omitempty"`
	Files      map[string]string `json:"files,omitempty"`

	Schedule string            `json:"schedule,omitempty"`
	Timezone string            `json:"timezone,omitempty"`
	Keep     map[string]string `json:"keep,omitempty"`
	Image    string            `json:"image,omitempty"`

	ExcludedImages []string `json:"-"` // see project.ClusterBackup
}

// Read has the reader of Compose files check the setting and pin restic's image, as for a service's own backups.
func (d Destination) Read(ctx context.Context, log io.Writer) (setting project.ClusterBackup, err error) {
	if len(d.Password) < minPassword {
		return setting, fmt.Errorf("the password must have at least %d characters; 'openssl rand -hex 16' prints a good one", minPassword)
	}
	if strings.HasPrefix(d.Repository, "rclone:") && strings.Contains(d.Repository, "=") {
		return setting, errors.New("every node and deployer can read the destination; give rclone's options with --env or --add-file")
	}
	setting.Password, d.Password = d.Password, "stays in memory"
	if strings.HasPrefix(d.Repository, "/") {
		d.Repository = strings.TrimSuffix(d.Repository, "/")
	}
	d.Image = cmp.Or(d.Image, project.DefaultRestic)
	s, err := d.asService(ctx, log)
	if err != nil {
		text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "service backups: "), "x-corebox.backup: ")
		return setting, errors.New(strings.NewReplacer("repository must", "the destination must", "x-corebox.backup.", "--").Replace(text))
	}
	setting.Backup, setting.ExcludedImages = *s.Tasks().Backup, d.ExcludedImages
	if len(setting.Keep) == 0 {
		setting.Keep = project.DefaultKeep()
	}
	setting.Image = new(s.Restic())
	delete(setting.Environment, project.PasswordVariable)
	if len(setting.Image.Blobs) > 0 {
		return setting, fmt.Errorf("the nodes need the image %s from a registry; push it to one, and name it with --image", d.Image)
	}
	return setting, nil
}

func (d Destination) asService(ctx context.Context, log io.Writer) (project.Service, error) {
	const format = `{"services": {"backups": {"image": %q, "volumes": ["/data"], "x-corebox": {"backup": %s}}}}`
	dir, err := os.MkdirTemp("", "appctl")
	if err != nil {
		return project.Service{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has only this file
	keys, _ := json.Marshal(d)               // strings always encode
	file := filepath.Join(dir, "compose.yaml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(fmt.Sprintf(format, d.Image, keys), "$", "$$")), 0o600); err != nil {
		return project.Service{}, err
	}
	loaded, err := AskLoader(ctx, project.LoadRequest{Group: "cluster", Files: []string{file}}, log)
	if err != nil {
		return project.Service{}, err
	}
	return loaded.Services[0], nil
}

// PrefersHourly reports whether the destination gets hourly backups, in the place of a setting that may be nil. Only a
// cluster's first setting begins with them. The owner's own --keep may count on daily ones, and a directory may fill a node's disk.
func (d Destination) PrefersHourly(now *project.ClusterBackup) bool {
	hasDefaults := d.Schedule == "" && len(d.Keep) == 0 && !strings.HasPrefix(d.Repository, "/")
	return hasDefaults && (now == nil || now.PrefersHourly)
}
