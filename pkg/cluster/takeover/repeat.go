package takeover

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// optionsFile lets a node tell the command that has installed it from one that asks for something else.
const optionsFile = "/var/lib/corebox/install-options"

// digests returns OPTION=DIGEST for each given option that takes effect only when the disk is written.
func (r Request) digests() (lines []string) {
	for option, value := range map[string]string{
		"--disk": r.Disk, "--wipe": strings.Join(r.Wipe, "\n"), "--window": r.Window, "--image/--flavor": r.Image,
		"--ssh-key": strings.Join(r.Keys, "\n"), "--config": string(r.Config), "--network": string(r.Network),
	} {
		if value != "" {
			lines = append(lines, fmt.Sprintf("%s=%x", option, sha256.Sum256([]byte(value))))
		}
	}
	slices.Sort(lines)
	return lines
}

// remedy says how an installed node gets the effect of an option of digests.
func remedy(option string) string {
	return map[string]string{
		"--config":         "run 'sudo nodectl config apply' with the config on the node",
		"--disk":           "keep the disk, or erase the node by installing from a rescue system with --replace",
		"--image/--flavor": "use 'nodectl upgrade --image DIR' for a newer image of the same flavor",
		"--network":        "change the files in /etc/systemd/network on the node",
		"--ssh-key":        "add the key to ~core/.ssh/authorized_keys on the node",
		"--window":         "set REBOOT_WINDOW in /etc/corebox/update.conf on the node, or in update.conf.d if a file there has it",
		"--wipe":           "erase the other disk on the node",
	}[option]
}

// checkInstalled refuses the options that a node was not installed with.
func (r Request) checkInstalled(ctx context.Context, node Login) error {
	recorded, err := node.AsRoot(ctx, nil, "sh", "-c", `[ ! -e "$0" ] || cat "$0"`, optionsFile)
	if err != nil {
		return err
	}
	var others, remedies []string
	for _, line := range r.digests() {
		if !strings.Contains(string(recorded), line) {
			option, _, _ := strings.Cut(line, "=")
			others = append(others, option)
			remedies = append(remedies, remedy(option))
		}
	}
	if len(others) > 0 {
		return fmt.Errorf("it runs corebox already, and was not installed with this %s; nothing was changed. "+
			"Leave that out, and %s", strings.Join(others, ", "), strings.Join(remedies, "; "))
	}
	return r.checkKeys(node)
}

// checkKeys refuses a key of the installation that has been removed since.
func (r Request) checkKeys(node Login) error {
	var wanted order
	wanted.takeKeys(r.Keys)
	for _, key := range wanted.Keys {
		if !slices.Contains(node.keys, strings.TrimSpace(key)) {
			return errors.New("it runs corebox already, and no longer has a key of --ssh-key; nothing was changed. Leave that out, and " + remedy("--ssh-key"))
		}
	}
	return nil
}
