//go:build !client

package upgradetimer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Time is when the timer runs, in the workstation's zone. It comes before the night's reboot window.
const Time = "18:00"

// Persistent= makes up for a run that was due while the host was off. A calendar timer does so after sleep by itself.
const timerUnit = `# Written by 'nodectl upgrade-timer'.
[Unit]
Description=Daily upgrade of the corebox cluster %s

[Timer]
OnCalendar=` + Time + `
Persistent=true

[Install]
WantedBy=timers.target
`

// systemd never starts a service that still runs. A user's manager knows nothing of the network, so Run asks for a retry.
const serviceUnit = `# Written by 'nodectl upgrade-timer'.
[Unit]
Description=Upgrade of the corebox cluster %s
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=%s upgrade-timer --run %s
RestartForceExitStatus=%d
RestartSec=15min
RuntimeMaxSec=23h
Nice=10
`

// units returns the files by name.
func (t Timer) units(program string) (map[string]string, error) {
	if strings.ContainsAny(program, `"'\$`) { // systemd refuses the first three in the name of a program, and make would expand the last
		return nil, fmt.Errorf("a timer cannot run %q; install to a PREFIX without quotes, backslashes and $", program)
	}
	for _, path := range []string{program, t.dir} {
		if strings.ContainsFunc(path, unicode.IsControl) || !utf8.ValidString(path) {
			return nil, fmt.Errorf("a timer cannot use the path %q, which is not plain text", path)
		}
	}
	return map[string]string{
		t.Unit() + ".timer":   fmt.Sprintf(timerUnit, t.Context),
		t.Unit() + ".service": fmt.Sprintf(serviceUnit, t.Context, quoteWord(program), quoteWord(t.dir), ExitRetry),
	}, nil
}

// quoteWord follows "Command lines" in systemd.service(5).
func quoteWord(word string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$").Replace(word) + `"`
}

func unitDir() (string, error) {
	config, err := os.UserConfigDir()
	return filepath.Join(config, "systemd/user"), err
}

func systemctl(ctx context.Context, args ...string) error {
	return output(ctx, nil, "", "systemctl", append([]string{"--user"}, args...)...)
}

func (t Timer) enable(ctx context.Context, units map[string]string) error {
	dir, err := unitDir()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, text := range units {
		if err := atomicfile.Write(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	if err := systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	return systemctl(ctx, "enable", "--now", t.Unit()+".timer")
}

// disable also ends a run, and the wait for a retry. An upgrade may be interrupted at any point.
func (t Timer) disable(ctx context.Context) error {
	dir, err := unitDir()
	if err != nil {
		return err
	}
	for _, unit := range []struct{ name, verb string }{{t.Unit() + ".timer", "disable --now"}, {t.Unit() + ".service", "stop"}} {
		file := filepath.Join(dir, unit.name)
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := systemctl(ctx, append(strings.Fields(unit.verb), unit.name)...); err != nil {
			return err
		}
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	return systemctl(ctx, "daemon-reload")
}
