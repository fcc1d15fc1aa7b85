package composefile

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/sops"
	"github.com/corebox-os/corebox/pkg/model/standin"
)

func tooLarge() error {
	return fmt.Errorf("a service may have %d files with %d MiB in all; put them into the image, or mount a volume or an absolute path of the node",
		project.MaxFiles, project.MaxFileBytes>>20)
}

// plainMode keeps what matters to a program, and drops what a umask or a checkout changes. It adds no reader.
func plainMode(mode fs.FileMode) fs.FileMode {
	if isForSome(mode) {
		return mode.Type() | mode.Perm()
	}
	plain := mode.Type() | 0o644
	if mode&0o100 != 0 {
		plain |= 0o111
	}
	if mode&0o077 == 0 {
		plain &^= 0o077
	}
	if mode.IsDir() && mode&0o002 != 0 {
		plain |= 0o022
	}
	return plain
}

// pack adds a file, or a directory with all that is in it.
func (d *draft) pack(source, name string, info fs.FileInfo, isData bool) error {
	if err := d.confine(source); err != nil {
		return err
	}
	original := hostfile.Mode(os.DirFS(filepath.Dir(source)), filepath.Base(source), info)
	mode := plainMode(original)
	if err := d.takeOwner(source, name, original, info, isData); err != nil {
		return err
	}
	switch {
	case !utf8.ValidString(name):
		return fmt.Errorf("the name %q is not UTF-8", source)
	case mode.IsRegular():
		return d.packFile(source, name, mode)
	case mode.Type() == fs.ModeSymlink:
		target, err := os.Readlink(source)
		if err != nil {
			return err
		}
		return d.add(project.File{Path: name, Mode: fs.ModeSymlink, Data: []byte(filepath.ToSlash(target))})
	case !mode.IsDir():
		return fmt.Errorf("%s is neither a file nor a directory", source)
	}
	if err := d.add(project.File{Path: name, Mode: mode}); err != nil {
		return err
	}
	entries, err := os.ReadDir(source)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() == ".git" {
			continue
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		file := filepath.Join(source, entry.Name())
		if d.isEnvFile(file) || d.isSecretFile(file) {
			d.warnf("service %s: %s is in a directory that it mounts, so its nodes get all that is in that file", d.Name, file)
		}
		if err := d.pack(file, path.Join(name, entry.Name()), info, isData); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) packFile(source, name string, mode fs.FileMode) error {
	if err := d.confine(source); err != nil {
		return err
	}
	info, err := os.Stat(source)
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a file", source)
	case info.Size() > project.MaxFileBytes:
		return tooLarge()
	}
	data, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	check := standin.CheckContent
	if strings.HasPrefix(name, "secrets/") {
		check = standin.CheckSecret
	}
	var hidden []string
	if !d.isShared {
		data, hidden, err = d.decrypt(source, data)
	}
	if err := cmp.Or(err, check(data)); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	d.Hidden = append(d.Hidden, hidden...)
	if sops.IsEncrypted(data) {
		d.warnf("service %s: it gets the ciphertext of %s; unless it decrypts that by itself, make it a config, and use --sops-key", d.Name, source)
	}
	if d.isEnvFile(source) {
		d.hideValuesOf(data)
	}
	if d.isSecretFile(source) {
		d.Hidden = append(d.Hidden, strings.ToValidUTF8(strings.TrimSpace(string(data)), "\n"))
	}
	return d.add(project.File{Path: name, Mode: mode, Data: data})
}

// isEnvFile reports whether a file has variables, of any service.
func (r *reader) isEnvFile(file string) bool {
	for _, s := range r.project.AllServices() {
		if slices.ContainsFunc(s.EnvFiles, func(e types.EnvFile) bool { return e.Path == file }) {
			return true
		}
	}
	for _, given := range r.request.EnvFiles {
		if absolute, _ := filepath.Abs(given); absolute == file { // Compose has read it
			return true
		}
	}
	return filepath.Ext(file) == ".env"
}

// isSecretFile reports whether a file is a secret, of any service.
func (r *reader) isSecretFile(file string) bool {
	for _, secret := range r.project.Secrets {
		if secret.File == file {
			return true
		}
	}
	return false
}

// hideValuesOf takes an environment file that is mounted.
func (d *draft) hideValuesOf(text []byte) {
	if _, err := substitutionCost(string(text)); err != nil { // its values then count as they are written
		text = bytes.ReplaceAll(text, []byte("$"), []byte("$$"))
	}
	values := map[string]string{}
	lookup := func(variable string) (string, bool) {
		return d.insert(values[variable]), true // otherwise Compose prints the name, which may be the end of a password
	}
	_ = dotenv.ParseWithFormat(bytes.NewReader(text), "", values, lookup, "") // it need not be valid
	for _, value := range values {
		if value != "" {
			d.Hidden = append(d.Hidden, value)
		}
	}
}

func (d *draft) add(f project.File) error {
	if d.shipped[f.Path] {
		return nil
	}
	d.shipped[f.Path] = true
	d.size += len(f.Data)
	d.Files = append(d.Files, f)
	if d.size > project.MaxFileBytes || len(d.Files) > project.MaxFiles {
		return tooLarge()
	}
	return nil
}
