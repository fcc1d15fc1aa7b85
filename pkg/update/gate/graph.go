package gate

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// walk returns, by name, the units that can be reached from some through some properties. It
// leaves out, and does not pass through, those that keep refuses.
func (n Node) walk(ctx context.Context, from, properties []string, keep func(unit) bool) (map[string]unit, error) {
	found := map[string]unit{}
	seen := map[string]bool{}
	for _, name := range from {
		seen[name] = true
	}
	for level := from; len(level) > 0; {
		units, err := n.show(ctx, level...)
		if err != nil {
			return nil, err
		}
		level = nil
		for _, u := range units {
			if !keep(u) {
				continue
			}
			found[u["Id"]] = u
			for _, name := range u.names(properties...) {
				if !seen[name] {
					seen[name] = true
					level = append(level, name)
				}
			}
		}
	}
	return found, nil
}

// pulls are the properties by which one unit starts others.
func pulls() []string { return []string{"Wants", "Requires", "BindsTo", "Upholds"} }

// reachedUnits returns the units that the next boot will pull in. What a timer, a socket or a
// path starts on demand is not among them.
func (n Node) reachedUnits(ctx context.Context) (map[string]unit, error) {
	return n.walk(ctx, []string{"default.target"}, pulls(), func(u unit) bool { return u.fromImage() || !u.volatile() })
}

// unitsAfterGate returns the units that are ordered after the gate. Waiting for one would be a deadlock.
func (n Node) unitsAfterGate(ctx context.Context) (map[string]unit, error) {
	// Each level of the walk starts systemctl, so it begins with all that every node has there.
	known := []string{
		"corebox-health.service", "boot-complete.target", "corebox-etc-commit.service", "corebox-bless.service",
		"corebox.target", "shutdown.target",
	}
	return n.walk(ctx, known, []string{"Before"}, func(u unit) bool { return u["Id"] != "shutdown.target" })
}

// bootUnits returns the core units, and the others that start before the gate decides.
func (n Node) bootUnits(ctx context.Context) (map[string]unit, error) {
	units, err := n.reachedUnits(ctx)
	if err != nil {
		return nil, err
	}
	afterGate, err := n.unitsAfterGate(ctx)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(units, func(name string, _ unit) bool { return afterGate[name] != nil })
	coreUnits, err := n.show(ctx, core()...)
	for _, u := range coreUnits {
		units[u["Id"]] = u
	}
	return units, err
}

// surveyUnits judges the units that have a prefix in the baseline, and some others.
func (n Node) surveyUnits(ctx context.Context, s survey, t expectation, prefix string, others ...string) error {
	names := append(t.worked(prefix), others...)
	if len(names) == 0 {
		return nil
	}
	units, err := n.show(ctx, names...)
	now := n.uptime()
	for _, u := range units {
		id := u["Id"]
		r := t.after(prefix, u, now, u.skipped() && n.lacksSystemFile(u))
		isInactive := u["ActiveState"] == "inactive"
		isLostByGenerator := u["LoadState"] == "not-found" && n.isGenerated(id, t.Origins[prefix+id])
		r.absent = (isInactive || u.off()) && !isLostByGenerator
		r.exempt = r.exempt || isInactive && isCore(id) && n.isDisabled(id)
		s[prefix+id] = r
	}
	return err
}

// lacksSystemFile says whether a condition of a unit asks for a file that a release provides,
// and that is missing. systemctl does not print conditions.
func (n Node) lacksSystemFile(u unit) bool {
	for _, file := range append(u.names("DropInPaths"), u["FragmentPath"]) {
		text, _ := os.ReadFile(n.path(file)) // without it, the unit gets the benefit of the doubt
		for line := range strings.Lines(string(text)) {
			path := systemFileIn(line)
			if path == "" {
				continue
			}
			matches, _ := filepath.Glob(n.path(path))
			if len(matches) == 0 {
				return true
			}
		}
	}
	return false
}

// systemFileIn returns the path that a line of a unit file requires of the image or the kernel, or "".
func systemFileIn(line string) string {
	key, path, _ := strings.Cut(strings.TrimSpace(line), "=")
	path = strings.TrimSpace(path)
	aboutFile := hasPrefix(key, "ConditionPath", "ConditionFile", "ConditionDirectory")
	provided := hasPrefix(path, "/usr/", "/bin/", "/sbin/", "/lib/", "/dev/", "/proc/", "/sys/")
	operators := hasPrefix(path, "/usr/local/")
	hasSpecifier := strings.Contains(path, "%")
	if !aboutFile || !provided || operators || hasSpecifier {
		return ""
	}
	return path
}
