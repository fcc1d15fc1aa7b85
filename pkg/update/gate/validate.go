package gate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/quote"
	kvconfig "github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// validators holds checks of the stored configuration, in the format of health.d.
const validators = "usr/lib/corebox/validate.d"

// Validate mounts the root on a device and lets that version's programs check this node's
// configuration. The caller has verified the device's contents. Every role reads the error, so only logf gets
// the programs' output, which may quote a secret.
func Validate(ctx context.Context, device string, logf func(string, ...any)) (err error) {
	root, err := os.MkdirTemp("/run/corebox", "staged")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(root)) }()
	if err := unix.Mount(device, root, "erofs", unix.MS_RDONLY|unix.MS_NODEV|unix.MS_NOSUID, ""); err != nil {
		return fmt.Errorf("cannot mount the staged root %s: %w", device, err)
	}
	defer func() { err = errors.Join(err, unix.Unmount(root, unix.MNT_DETACH)) }()
	return validate(ctx, "/", root, logf)
}

// validate ignores what the running version rejects as well: the update does not make it
// worse, and may be what fixes it.
func validate(ctx context.Context, running, staged string, logf func(string, ...any)) error {
	before, err := loadValidators(running)
	if err != nil {
		return err
	}
	after, err := loadValidators(staged)
	for _, check := range after {
		failure := run(ctx, check)
		if failure != nil && !slices.ContainsFunc(before, func(old health.Check) bool { return old.Name == check.Name && run(ctx, old) != nil }) {
			logf("%v", *failure)
			err = errors.Join(err, rejection(check, *failure))
		}
	}
	return errors.Join(err, ctx.Err())
}

func rejection(check health.Check, f health.Failure) error {
	if errors.Is(f.Err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: %w", check.Name, f.Err)
	}
	if f.Output != "" {
		return fmt.Errorf("%s: %s; 'journalctl -u updated' on the node has its output", check.Name, f.Public())
	}
	return fmt.Errorf("%s: %s", check.Name, f.Public())
}

func loadValidators(root string) ([]health.Check, error) {
	checks, err := health.Load([]string{filepath.Join(root, validators)})
	for _, check := range checks {
		for i, command := range check.Commands {
			check.Commands[i] = "PATH=" + quote.Always(filepath.Join(root, "usr/bin")) + "; " + command
		}
	}
	return checks, err
}

// CheckStoreSettings has kvd's own parser read an EnvironmentFile, which may be absent.
func CheckStoreSettings(file string) error {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var environment []string
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		if key, value, ok := strings.Cut(line, "="); ok {
			environment = append(environment, strings.TrimSpace(key)+"="+strings.Trim(strings.TrimSpace(value), `"'`))
		}
	}
	_, err = kvconfig.Read(nil, environment)
	return err
}
