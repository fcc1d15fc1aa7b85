package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/update/health"
)

// issueFile is shown above the login prompts. corebox-booted.service removes it too.
const issueFile = "/run/issue.d/20-diagnosis.issue"

// Run diagnoses the running node, starts what it needs, and tells the consoles of new trouble.
// It returns the notice if that is new. A step that fails does not keep the others from running.
func Run(ctx context.Context) (notice string, err error) {
	facts, factsErr := gather(ctx)
	d := Diagnose(facts)
	if d.Headline == "" {
		return "", errors.Join(factsErr, os.RemoveAll(issueFile))
	}
	accessErr := openAccess(ctx, d)
	if d.FromJournal {
		d.Causes = append(d.Causes, lastErrors(ctx)...)
	}
	notice, err = publish(d, facts.Consoles)
	return notice, errors.Join(factsErr, accessErr, err)
}

func gather(ctx context.Context) (Facts, error) {
	consoles, _ := os.ReadFile("/sys/class/tty/console/active") // a host may have none
	addresses, addressErr := health.Addresses()
	f := Facts{Consoles: strings.Fields(string(consoles)), Addresses: addresses}
	state, stateErr := health.ReadState()
	f.State = state.Damaged()
	if f.State == nil {
		f.State = state.Full()
	}
	var err error
	f.Units, err = ReadUnits(ctx)
	if err == nil && !f.Units["basic.target"].active() {
		f.Running, err = runningJobs(ctx)
	}
	return f, errors.Join(addressErr, stateErr, err)
}

func runningJobs(ctx context.Context) ([]string, error) {
	text, err := output(ctx, "systemctl", "list-jobs", "--no-legend", "--full")
	var units []string
	for line := range strings.Lines(text) {
		var id, unit, kind, state string
		_, _ = fmt.Sscan(line, &id, &unit, &kind, &state) // any other line leaves state empty
		if kind == "start" && state == "running" {
			units = append(units, unit)
		}
	}
	return units, err
}

// lastErrors returns this boot's last errors of systemd itself. The early ones come through the
// kernel's log and have no _PID.
func lastErrors(ctx context.Context) []string {
	text, _ := output(ctx, "journalctl", "-b", "-q", "-p", "err", "-n", "3", "-o", "cat", "-t", "systemd") // they only add detail
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func openAccess(ctx context.Context, d Diagnosis) error {
	var problems error
	if d.OpenLogins {
		problems = os.RemoveAll("/run/nologin")
	}
	if len(d.Start) > 0 {
		_, err := output(ctx, "systemctl", append([]string{"start", "--no-block", "--job-mode=ignore-dependencies", "--"}, d.Start...)...)
		problems = errors.Join(problems, err)
	}
	return problems
}

// publish stores the notice. If the trouble is new, it prints the notice and returns it.
func publish(d Diagnosis, consoles []string) (string, error) {
	notice := d.Notice()
	old, _ := os.ReadFile(issueFile) // absent without trouble
	err := os.MkdirAll(filepath.Dir(issueFile), 0o755)
	if err == nil {
		err = os.WriteFile(issueFile, []byte(strings.ReplaceAll(notice, `\`, `\\`)+"\n"), 0o644)
	}
	if strings.HasPrefix(string(old), d.Headline) {
		return "", err
	}
	for _, console := range consoles {
		show("/dev/"+console, notice)
	}
	return notice, err
}

// show does not wait for a console that is absent or stopped.
func show(device, text string) {
	f, err := os.OpenFile(device, os.O_WRONLY|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	_ = f.SetWriteDeadline(time.Now().Add(10 * time.Second))
	_, _ = f.WriteString(strings.ReplaceAll("\n"+text+"\n", "\n", "\r\n"))
	_ = f.Close()
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	text, err := exec.CommandContext(ctx, program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("cannot run %s %s: %w", program, args[0], err)
	}
	return string(text), nil
}
