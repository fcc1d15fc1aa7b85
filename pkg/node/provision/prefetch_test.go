package provision

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// stubBox has no image, and pulls all but those with the tag typo. It records its credentials.
const stubBox = `#!/bin/sh
shift 2
[ "$1" != --config ] || cat "$2/config.json" >>"$0.log"
echo "$*" >>"$0.log"
case $* in *inspect*) exit 1 ;; *:typo) echo "manifest unknown"; exit 1 ;; esac
`

func TestNothingIsStoppedBeforeItsReplacementCanStart(t *testing.T) {
	container := func(lines string) string {
		return oneFile("/etc/containers/systemd/db.container", "[Container]\n"+lines+"\n")
	}
	n := groupNode(t, "")
	n.must(os.RemoveAll(n.path("/usr/bin/box")))
	n.write("/usr/bin/box", stubBox)
	n.must(os.Chmod(n.path("/usr/bin/box"), 0o755))
	n.write("/run/corebox/secrets/hub", "credentials ")
	n.must(n.setGroups("db", container("Image=db:15")))

	var commands []string
	n.Run = func(command ...string) error {
		commands = append(commands, strings.Join(command, " "))
		return nil
	}
	renamed := fmt.Sprintf("systemd: {units: [{name: sql.service, enabled: true, contents: %q}]}\n",
		"[Service]\nExecStart=/usr/bin/box run --rm db:typo\n[Install]\nWantedBy=multi-user.target\n")
	for config, want := range map[string]string{
		container("Image=db:typo"):           "db.service could not start, so nothing was stopped: cannot pull db:typo: manifest unknown",
		container("Image=db:16\nPull=never"): "cannot find the image db:16",
		container("Image=db:15\nSecret=pw"):  "does not have the secret pw",
		renamed:                              "sql.service could not start",
	} {
		trial := trialOf("db", config)
		if strings.Contains(config, "Secret") {
			trial.Timeout = time.Second
		}
		n.fails(n.TryGroups(t.Context(), trial), want)
	}
	if len(commands) > 0 {
		t.Errorf("the node was changed: %q", commands)
	}

	n.must(n.setGroups("db", container("Image=db:16\nAuthFile=/run/corebox/secrets/hub")))
	if log, _ := os.ReadFile(n.path("/usr/bin/box.log")); !strings.Contains(string(log), "credentials --config") {
		t.Errorf("no pull with the credentials:\n%s", log)
	}

	n.must(n.setGroups("db", ""))
	n.must(n.apply(butane+container("Image=db:15"), 0))
	n.fails(n.apply(butane+container("Image=db:typo"), 0), "nothing was stopped")
	n.expect("/etc/containers/systemd/db.container", "db:15")
}
