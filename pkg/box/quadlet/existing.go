package quadlet

import (
	"fmt"
	"strings"
)

// Existing returns a unit for a container that is there. restart is its policy, in Docker's
// words, and stopSeconds its stop timeout.
func Existing(name, image, restart string, stopSeconds int) string {
	var out strings.Builder
	fmt.Fprintf(&out, "# box unit %s > /etc/systemd/system/%s.service\n", name, name)
	systemd := map[string]string{"always": "always", "unless-stopped": "always", "on-failure": "on-failure"}[restart]
	if systemd != "" {
		fmt.Fprintf(&out, "# boxd restarts this container, too. To leave that to systemd: box update --restart no %s\n", name)
	} else {
		systemd = "no"
	}
	fmt.Fprintf(&out, "[Unit]\nDescription=Container %s (%s)\nWants=network-online.target\nAfter=network-online.target\n%s\n", name, image, needsDaemon)
	fmt.Fprintf(&out, "[Service]\nExecStartPre=%s\n%s\n%s\nRestart=%s\n\n[Install]\nWantedBy=multi-user.target\n", join([]string{box, "start", name}), strings.Join(Follow(name), "\n"), stopTimeout(stopSeconds), systemd)
	return out.String()
}
