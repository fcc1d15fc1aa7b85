//go:build !client

package takeover

import (
	"encoding/json"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// The timer depends on nothing, so it also ends a boot that is stuck. Its service fails, and so does
// not reboot, if the installer has made the link first.
const (
	returnTimer = `[Unit]
DefaultDependencies=no
IgnoreOnIsolate=yes
[Timer]
OnActiveSec=%.0f
AccuracySec=1
`
	returnService = `[Unit]
Description=Return to the old system, unless the installation has begun
DefaultDependencies=no
SuccessAction=reboot-force
[Service]
Type=oneshot
ExecStart=/usr/bin/ln -sT ` + givenUp + " " + decisionLink + "\n"
)

// hostKeys returns those that a node's sshd can use. They never leave the server.
func (s Server) hostKeys() (keys []source.File) {
	for _, kind := range []string{"ed25519", "ecdsa", "rsa"} {
		name := "ssh_host_" + kind + "_key"
		text := s.read("/etc/ssh/" + name)
		if _, err := ssh.ParsePrivateKey([]byte(text)); err == nil {
			keys = append(keys, source.File{Path: "/var/lib/corebox/ssh/" + name, Text: text, IsPrivate: true})
		}
	}
	return keys
}

// files returns the live system's timer, and the seed that it and the installed node are BOTH provisioned from.
func (o order) files(hostKeys []source.File) carried {
	sshd := fmt.Sprintf("Port %d", o.Port)
	for _, key := range hostKeys {
		sshd += "\nHostKey " + key.Path
	}
	settings := append(hostKeys,
		source.File{Path: sshdFile, Text: sshd},
		source.File{Path: firewallFile, Text: fmt.Sprintf("allow tcp %d\nallow deployed", o.Port)})
	if o.Window != "" {
		file := "/etc/corebox/update.conf"
		if o.Request.writes(file) {
			file += ".d/90-install.conf"
		}
		settings = append(settings, source.File{Path: file, Text: "REBOOT_WINDOW=" + o.Window})
	}
	if len(o.Mounts) > 0 {
		lines := lists.Map(o.Mounts, carriedMount.fstabLine)
		settings = append(settings, source.File{Path: fstabFile, Text: strings.Join(lines, "\n")})
	}
	if digests := o.Request.digests(); len(digests) > 0 { // private, because a config may have a password that can be guessed
		settings = append(settings, source.File{Path: optionsFile, Text: strings.Join(digests, "\n"), IsPrivate: true})
	}
	files := carried{
		espDir + "/" + source.SeedDir + "/network-config": o.Network,

		unitDir + "corebox-return.timer":                 fmt.Appendf(nil, returnTimer, o.Timeout.Seconds()),
		unitDir + "corebox-return.service":               []byte(returnService),
		unitDir + "sysinit.target.d/corebox-return.conf": []byte("[Unit]\nWants=corebox-return.timer\n"),
	}
	files[orderFile], _ = json.Marshal(o) // no field can fail
	seed, _ := source.Data{Name: "install", Config: o.Request.Config, Keys: o.Keys, Hostname: o.Hostname, Files: settings}.Seed()
	for _, f := range seed {
		files[espDir+"/"+f.Path] = f.Data
	}
	return files
}
