package provision

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"uuid"
)

const dataDisk = "/dev/disk/by-id/virtio-data"

// A platform is what the hypervisor knows about the VM.
type platform struct {
	// proxmox puts the name and the keys into a cloud-config, and the Butane into vendor data.
	// Otherwise they are in the metadata, and the Butane is the user data.
	proxmox bool
	// hasUUID says that SMBIOS has a UUID, which follows from the name.
	hasUUID                bool
	name, user, dns, nonce string
	password               string // of the user, on Proxmox; "" for none
	keys                   []string
	files                  map[string]string
	// missing is the part that is detached: "snippet" (the Butane), "logins" (Proxmox's cloud-config),
	// "network", "drive" or none.
	missing string
	// typo is the mistake in the Butane: "syntax", "header", "key" or none.
	typo string
}

// bringsBack reports whether a verb changes the missing part, which is attached again for that.
func (p platform) bringsBack(verb string) bool {
	switch verb {
	case "reboot", "new-id":
		return false
	case "attach":
		return true
	}
	verbs := map[string]string{"snippet": "offer-file withdraw-file", "logins": "user password offer-key withdraw-key copy", "network": "dns copy"}
	return p.missing == "drive" || slices.Contains(strings.Fields(verbs[p.missing]), verb)
}

// keyText returns the same Ed25519 public key for the same name.
func keyText(name string) string {
	point := sha256.Sum256([]byte(name))
	return base64.StdEncoding.EncodeToString(append([]byte("\x00\x00\x00\x0bssh-ed25519\x00\x00\x00\x20"), point[:]...))
}

func keyLine(name string) string { return "ssh-ed25519 " + keyText(name) + " " + name }

func passwordHash(word string) string { return "$6$" + word + "$" + strings.Repeat(".", 86) }

func keyList(names []string) string {
	var lines []string
	for _, name := range names {
		lines = append(lines, `"`+keyLine(name)+`"`)
	}
	return "[" + strings.Join(lines, ", ") + "]"
}

// content returns the text of a file, which is valid for its path and has a word that no other text has.
func content(path, word string) string {
	switch {
	case strings.HasSuffix(path, "firewall.conf"):
		return "# " + word + "\nallow tcp 22\n"
	case strings.HasSuffix(path, ".service"):
		return "# " + word + "\n[Service]\nExecStart=/usr/bin/sh -c true\n"
	}
	return "# " + word + "\n"
}

func butane(files map[string]string, more string) string {
	text := "variant: fcos\nversion: 1.5.0\n" + more + "  files: [\n"
	for _, path := range slices.Sorted(maps.Keys(files)) {
		text += fmt.Sprintf("    {path: %s, overwrite: true, contents: {inline: %q}},\n", path, content(path, files[path]))
	}
	return text + "    ]\n"
}

// drive returns the files of the config drive. As on Proxmox, the instance ID is a hash of them.
func (p platform) drive() map[string]string {
	config := butane(p.files, "storage:\n  filesystems: [{device: "+dataDisk+", format: swap, wipe_filesystem: true, with_mount_unit: true}]\n")
	switch p.typo {
	case "syntax":
		config += "systemd: ["
	case "header":
		config = config[1:]
	case "key":
		config = strings.Replace(config, "files:", "file:", 1)
	}
	files := map[string]string{
		"network-config": "version: 1\nconfig:\n  - {type: nameserver, address: ['" + p.dns + "']}\n",
		"user-data":      config,
		"meta-data":      "local-hostname: " + p.name + "\npublic-keys: " + keyList(p.keys) + "\n",
	}
	if p.proxmox {
		files["vendor-data"], files["meta-data"] = config, ""
		files["user-data"] = fmt.Sprintf("#cloud-config\nhostname: %s\nmanage_etc_hosts: true\nuser: %s\nssh_authorized_keys: %s\nusers: [default]\n", p.name, p.user, keyList(p.keys))
	}
	if p.proxmox && p.password != "" {
		files["user-data"] += "password: " + passwordHash(p.password) + "\n"
	}
	switch {
	case p.missing == "drive":
		return nil
	case p.missing == "network":
		delete(files, "network-config")
	case p.missing == "snippet" && p.proxmox:
		files["vendor-data"] = ""
	case p.missing == "snippet", p.missing == "logins" && p.proxmox:
		files["user-data"] = ""
	}
	files["meta-data"] += fmt.Sprintf("instance-id: i%x\n", sha256.Sum256(fmt.Append(nil, files, p.nonce)))
	return files
}

func (p platform) uuid() string {
	sum := sha256.Sum256([]byte(p.name))
	return uuid.UUID(sum[:16]).String() + "\n"
}
