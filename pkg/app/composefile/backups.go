package composefile

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file reads a service's x-corebox.backup.

const (
	backupKey   = "backup"
	resticImage = project.DefaultRestic
	backupKeys  = "repository password environment ssh-key known-hosts ca-cert files schedule timezone timeout keep dump restore live trial trial-start image exclude stop"
	// maxCredential bounds a file that restic gets.
	maxCredential = 256 << 10
)

// sshConfig takes the place of the image's SSH configuration.
const sshConfig = `IdentityFile /corebox/ssh-key
UserKnownHostsFile /corebox/known-hosts
StrictHostKeyChecking yes
UpdateHostKeys no
BatchMode yes
ConnectTimeout 10
ServerAliveInterval 60
`

// backupSettings are x-corebox.backup as it is written. A variable is always text, so numbers and switches are too.
type backupSettings struct {
	Repository, Password, Image                    string
	Schedule, Timezone, Timeout, Live, Trial, Stop string
	Environment, Files, Keep                       map[string]string
	Dump, Restore                                  commandLine
	Exclude                                        []string

	SSHKey     string `yaml:"ssh-key"`
	KnownHosts string `yaml:"known-hosts"`
	CACert     string `yaml:"ca-cert"`
	TrialStart string `yaml:"trial-start"`

	given map[string]any // as YAML has read them
	isOff bool
}

// pipefail makes `dump | gzip` fail with the dump. A shell without that option exits, which is better than an empty backup.
const pipefail = "set -o pipefail || exit; "

// A commandLine is a list of words, or a text for the container's shell.
type commandLine []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (c *commandLine) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		text := node.Value
		if strings.Contains(strings.ReplaceAll(text, "||", ""), "|") {
			text = pipefail + text
		}
		*c = commandLine{"/bin/sh", "-c", text}
		return nil
	}
	return node.Decode((*[]string)(c))
}

// readBackup returns nil for a service that has no backup settings.
func readBackup(config types.ServiceConfig) (*backupSettings, error) {
	settings, _ := config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isGiven := settings[backupKey]
	if !isGiven {
		return nil, nil
	}
	if isOn, err := parseSwitch(backupKey, fmt.Sprint(value)); err == nil && value != "" && !isOn {
		return &backupSettings{isOff: true}, nil
	} else if err == nil && isOn {
		return nil, nil
	}
	given, err := checkKeys(extension+"."+backupKey, value, strings.Fields(backupKeys))
	if err != nil {
		return nil, err
	}
	b := backupSettings{given: given}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		text, err := yaml.Marshal(map[string]any{key: given[key]})
		if err != nil || yaml.Unmarshal(text, &b) != nil { // the error may quote a password
			return nil, fmt.Errorf("%s.backup.%s takes %s", extension, key, shapeOf(key))
		}
	}
	b.Schedule, b.Image = cron.Normalize(cmp.Or(b.Schedule, "daily")), cmp.Or(b.Image, resticImage)
	if b.Image == project.FormerRestic { // the owner has chosen it, so the nodes must not take it for a default
		b.Image = strings.TrimPrefix(b.Image, "docker.io/")
	}
	return &b, nil
}

// shapeOf describes the value of a key of x-corebox.backup.
func shapeOf(key string) string {
	const command = "a command, as one text or as a list of words"
	shapes := map[string]string{
		"keep":        "a number for each period, such as {daily: 7, weekly: 4}, or {last: 7} for the latest seven backups",
		"environment": "a mapping such as {NAME: VALUE}",
		"files":       "a mapping such as {/PATH/IN/CONTAINER: ./FILE}",
		"exclude":     "a list of paths in the container, such as [/cache]",
		"dump":        command,
		"restore":     command,
	}
	return cmp.Or(shapes[key], "one value, and no list or mapping")
}

func (d *draft) takeBackup(b backupSettings) error {
	d.DeclaredTasks.Backup = &project.Backup{Schedule: b.Schedule, Repository: b.Repository, Dump: b.Dump, Restore: b.Restore}
	for _, step := range []func(backupSettings) error{checkRepository, d.takeEnvironment, d.takeCredentials, d.takeMethod, d.takeTimes, d.takeTrials} {
		if err := step(b); err != nil {
			return fmt.Errorf("%s.backup: %w", extension, err)
		}
	}
	return nil
}

func checkRepository(b backupSettings) error {
	backend, _, _ := strings.Cut(b.Repository, ":")
	isRemote := slices.Contains(strings.Fields("s3 b2 azure gs swift rest sftp rclone"), backend)
	switch {
	case b.has("exclude", "stop"):
		return errors.New("exclude and stop adjust the cluster's backups, so they cannot go with a repository of the service's own")
	case !isRemote && !strings.HasPrefix(b.Repository, "/"):
		return errors.New("repository must be one of restic, such as s3:https://HOST/BUCKET, or an absolute path of the node")
	case !isRemote && project.IsScratchPath(path.Clean(b.Repository)):
		return errors.New("repository is in a directory for temporary files or logs; choose one that lasts")
	case b.Password == "":
		return errors.New("password is missing or empty; it encrypts the backups")
	case (b.SSHKey == "") != (b.KnownHosts == ""):
		return errors.New("ssh-key and known-hosts need each other; 'ssh-keyscan HOST' prints the second")
	case b.SSHKey != "" && backend != "sftp":
		return errors.New("ssh-key is for a repository such as sftp:USER@HOST:PATH")
	case b.CACert != "" && (!isRemote || backend == "sftp"):
		return errors.New("ca-cert is for a repository that is reached by HTTPS")
	}
	return nil
}

func (d *draft) takeEnvironment(b backupSettings) error {
	password, err := d.asTyped("password", b.given["password"], b.Password)
	if err != nil {
		return err
	}
	if password != b.Password {
		d.DeclaredTasks.Backup.MisreadPassword = b.Password
	}
	environment := map[string]string{project.PasswordVariable: password}
	given, _ := b.given["environment"].(map[string]any) // there may be no environment
	for name, value := range b.Environment {
		if strings.HasPrefix(name, project.PasswordVariable) || strings.HasPrefix(name, "RESTIC_REPOSITORY") {
			return fmt.Errorf("use the keys repository and password instead of the variable %s", name)
		}
		environment[name], err = d.asTyped(name, given[name], value)
		if err != nil {
			return err
		}
	}
	d.Hidden, d.DeclaredTasks.Backup.Environment = append(d.Hidden, password), environment
	return nil
}

func (d *draft) takeCredentials(b backupSettings) error {
	files := map[string][]byte{}
	for key, value := range map[string]string{"ssh-key": b.SSHKey, "known-hosts": b.KnownHosts, "ca-cert": b.CACert} {
		if value == "" {
			continue
		}
		text, err := d.readCredential(value)
		if err == nil {
			text = append(bytes.TrimSpace(document.Normalize(text)), '\n') // ssh takes no other line ends
			err = checkCredential(key, text)
		}
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", key, err)
		}
		files[project.CredentialsDir+key] = text
	}
	if b.SSHKey != "" {
		files["/etc/ssh/ssh_config"] = []byte(sshConfig)
	}
	for target, value := range b.Files {
		if !path.IsAbs(target) {
			return fmt.Errorf("files takes absolute paths in restic's container as its keys, and %q is none", target)
		}
		text, err := d.readCredential(value)
		if err != nil {
			return fmt.Errorf("cannot read the file for %s: %w", target, err)
		}
		files[path.Clean(target)] = text
	}
	d.DeclaredTasks.Backup.Files = files
	switch {
	case b.Image != resticImage:
	case strings.HasPrefix(b.Repository, "rclone:"):
		d.warnf("service %s: its backups will fail, because restic's default image has no rclone; name another with the key image", d.Name)
	case strings.HasPrefix(b.Repository, "sftp:") && len(files) == 0:
		d.warnf("service %s: its backups will fail without the keys ssh-key and known-hosts", d.Name)
	}
	return nil
}

// readCredential takes the name of a file, or its text. Its errors quote neither.
func (d *draft) readCredential(value string) ([]byte, error) {
	isText := slices.ContainsFunc([]string{"\n", "-----BEGIN ", " AAAA", `{"`}, func(mark string) bool { return strings.Contains(value, mark) })
	if isText {
		return []byte(value), nil
	}
	d.trail.noteWritten(value, value)
	if !filepath.IsAbs(value) {
		value = filepath.Join(d.project.WorkingDir, value)
	}
	if err := d.confine(value); err != nil {
		return nil, err
	}
	if info, err := os.Stat(value); err == nil && (!info.Mode().IsRegular() || info.Size() > maxCredential) {
		return nil, fmt.Errorf("it must be a file of at most %d KiB", maxCredential>>10)
	}
	text, err := os.ReadFile(value)
	if err != nil {
		return nil, fmt.Errorf("%w; give a path relative to the project, or the text itself", errors.Unwrap(err))
	}
	text, _, err = d.decrypt(value, text)
	if err := cmp.Or(err, standin.CheckSecret(text)); err != nil {
		return nil, fmt.Errorf("%s: %w", value, err) // the name of a file that exists is no secret
	}
	d.trail.files[value] = text
	return text, nil
}

func checkCredential(key string, text []byte) error {
	switch key {
	case "ssh-key":
		if _, err := ssh.ParseRawPrivateKey(text); err != nil {
			return errors.New("it must be a private key without a passphrase")
		}
	case "known-hosts":
		if _, _, _, _, _, err := ssh.ParseKnownHosts(text); err != nil {
			return errors.New("it must have what 'ssh-keyscan HOST' prints")
		}
	default:
		if !x509.NewCertPool().AppendCertsFromPEM(text) {
			return errors.New("it must have a certificate in PEM format")
		}
	}
	return nil
}

// parseSwitch also takes YAML's older words.
func parseSwitch(key, text string) (isOn bool, err error) {
	if yaml.Unmarshal([]byte(text), &isOn) != nil {
		return false, fmt.Errorf("%s takes true or false", key)
	}
	return isOn, nil
}

func (d *draft) takeMethod(b backupSettings) (err error) {
	d.DeclaredTasks.Backup.Live, err = parseSwitch("live", b.Live)
	switch {
	case err != nil:
		return err
	case (len(b.Dump) == 0) != (len(b.Restore) == 0):
		return errors.New("dump and restore need each other: the first writes the data to standard output, and the second reads it")
	case d.DeclaredTasks.Backup.Live && len(b.Dump) > 0:
		return errors.New("give either dump or live")
	}
	if len(b.Dump) > 0 && d.config.HealthCheck == nil {
		d.warnf("service %s has a dump and no healthcheck; unless its image has one, a restore would begin before the service is ready", d.Name)
	}
	if strings.Contains(strings.Join(slices.Concat(b.Dump, b.Restore), ""), "\u00a0") {
		d.warnf("service %s: its dump or restore has a no-break space, which a shell does not read as a space; retype it if it was pasted", d.Name)
	}
	if dump := strings.Join(b.Dump, " "); strings.Contains(dump, "pg_dump") && !strings.Contains(dump, "pg_dumpall") {
		d.warnf("service %s: pg_dump saves one database, and a restore replaces the whole server, so its roles and other databases can be lost; leave dump and restore out, and set the cluster's destination with 'appctl backups', which dumps the whole server", d.Name)
	}
	if restore := strings.Join(b.Restore, " "); strings.Contains(restore, "psql") && !strings.Contains(restore, "ON_ERROR_STOP") {
		d.warnf("service %s: psql ignores errors, so a restore that loses data would count as a success; add -v ON_ERROR_STOP=1", d.Name)
	}
	return nil
}

func (d *draft) takeTimes(b backupSettings) (err error) {
	periods := strings.Fields("last hourly daily weekly monthly yearly")
	d.DeclaredTasks.Backup.Keep = map[string]int{}
	for period, text := range b.Keep {
		count, err := strconv.Atoi(text)
		if !slices.Contains(periods, period) || err != nil || count < 1 {
			return fmt.Errorf("keep takes numbers from 1 for %s", strings.Join(periods, ", "))
		}
		d.DeclaredTasks.Backup.Keep[period] = count
	}
	d.DeclaredTasks.Backup.Timing, err = readTiming(b.Schedule, b.Timezone, b.Timeout)
	return err
}

func (d *draft) takeTrials(b backupSettings) error {
	starts, err := parseSwitch("trial-start", cmp.Or(b.TrialStart, "true"))
	if err != nil {
		return err
	}
	words := map[string]time.Duration{
		"": 0, "true": 0, "off": project.NoTrials, "false": project.NoTrials,
		"always": time.Nanosecond, "daily": day, "weekly": 7 * day, "monthly": 30 * day,
	}
	interval, isWord := words[b.Trial]
	if !isWord {
		interval, err = parseDuration(b.Trial)
	}
	if err != nil {
		return fmt.Errorf("trial takes off, always, daily, weekly, monthly, or %w", err)
	}
	d.DeclaredTasks.Backup.TrialInterval, d.DeclaredTasks.Backup.OnlyVerifies = interval, !starts
	return nil
}

// pinRestic comes after the service's other images, which may give it its data.
func pinRestic(config types.ServiceConfig, s *project.Service, pin func(name string) (string, error)) error {
	b, err := readBackup(config)
	if err != nil || b == nil {
		return err
	}
	if !b.hasRepository() {
		return checkOptions(*b, *s)
	}
	if len(s.Data) == 0 {
		return errors.New("it has a backup, but no volume or directory of its own")
	}
	if slices.ContainsFunc(s.Data, func(data string) bool { return strings.HasPrefix(path.Clean(b.Repository)+"/", data+"/") }) {
		return errors.New("the repository of its backup is inside its data, which a restore would replace")
	}
	if _, err := pin(b.Image); err != nil {
		return fmt.Errorf("%w; %s.backup.image names another image that has restic", err, extension)
	}
	s.Images[len(s.Images)-1].Platform = "" // the node's platform
	return nil
}
