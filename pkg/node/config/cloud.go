package config

import (
	"cmp"
	"encoding/base64"
	"path"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// hostKeyDir is where sshd keeps its host keys.
const hostKeyDir = "/var/lib/corebox/ssh"

// A cloud translates a cloud-config into an Ignition tree.
type cloud struct {
	*loader
	out    *node
	coreOS bool   // the document has a coreos key, so coreos-cloudinit's defaults hold
	salt   string // tells this document's passwords from those of others
}

// cloudConfig translates a map whose keys are normalized, and the scripts that came with it.
func (l *loader) cloudConfig(root *node, parts scripts) *node {
	c := cloud{l, root.NewMap(), root.Get("coreos") != nil, root.Get("hostname").Value() + root.Get("fqdn").Value()}
	l.hasCloudConfig = true
	c.substitute(root)
	c.takeRefused(root)
	c.takeHarmless(root)
	c.takeIdentitySettings(root)
	c.onlyKeys(root, "hostname", "fqdn", "prefer_fqdn_over_hostname", "preserve_hostname", "manage_etc_hosts", "timezone",
		"ssh_authorized_keys", "ssh_import_id", "ssh_keys", "disable_root", "user", "system_info", "password", "chpasswd", "users", "groups",
		"write_files", "bootcmd", "runcmd", "power_state", "mounts", "mount_default_fields", "ntp", "ca_certs",
		"manage_resolv_conf", "resolv_conf", "network", "coreos")
	c.accounts(root)
	for _, file := range c.Items(root.Get("write_files")) {
		c.writeFile(file)
	}
	c.hostname(root)
	if zone := root.Get("timezone"); c.Text(zone) != "" {
		addLink(c.out, zone, "/etc/localtime", "../usr/share/zoneinfo/"+zone.Text)
	}
	c.hostKeys(root.Get("ssh_keys"))
	c.mounts(root)
	c.timeServers(root.Get("ntp"))
	c.certificates(root.Get("ca_certs"))
	c.resolver(root)
	c.network(root.Get("network"))
	c.commands(root, parts)
	c.coreOSSection(root.Get("coreos"))
	return c.out
}

// underscores normalizes the keys of a map, which may be written with hyphens.
func (c cloud) underscores(n *node) {
	seen := map[string]*node{}
	for _, child := range n.Children {
		child.Name = strings.ReplaceAll(child.Name, "-", "_")
		if first := seen[child.Name]; first != nil {
			c.Errorf(child.At, "duplicate key; the first is on line %d", first.At.Line)
		}
		seen[child.Name] = child
	}
}

// section reports whether n is a map, and checks its keys.
func (c cloud) section(n *node, known ...string) bool {
	if !c.Expect(n, document.Map) {
		return false
	}
	c.underscores(n)
	c.onlyKeys(n, known...)
	return true
}

// require reports whether a map has a scalar under a key, which is an error otherwise.
func (c cloud) require(n *node, key string) bool {
	if n.Get(key) == nil {
		c.Errorf(n.At, "%s is missing", key)
	}
	return c.Expect(n.Get(key), document.String)
}

// takeIdentitySettings removes the keys that say what a new instance ID does to a node.
func (c cloud) takeIdentitySettings(root *node) {
	if manual := root.Take("manual_cache_clean"); c.Bool(manual) {
		c.file(manual.NewScalar("/var/lib/cloud/instance/manual-clean")) // cloud-init's own mark
	}
	if renew := root.Take("ssh_deletekeys"); renew != nil && !c.Bool(renew) {
		c.Warnf(renew.At, "has no effect: a node keeps its host keys, and a copy of it gets new ones unless manual_cache_clean is true")
	}
	c.preserveHostname = c.preserveHostname || c.Bool(root.Get("preserve_hostname"))
}

func (c cloud) hostname(root *node) {
	name, fqdn := root.Get("hostname"), root.Get("fqdn")
	if name == nil && fqdn != nil {
		short, _, _ := strings.Cut(c.Text(fqdn), ".")
		name = fqdn.NewScalar(short)
	}
	if name == nil || c.preserveHostname {
		return // /etc/hosts lists the default name already
	}
	static := name
	if c.Bool(root.Get("prefer_fqdn_over_hostname")) {
		static = cmp.Or(fqdn, name)
	}
	addFile(c.out, static, "/etc/hostname", c.Text(static)+"\n")
	manage := root.Get("manage_etc_hosts")
	asked := manage.Value() == "localhost" || manage.Value() == "template" || c.Bool(manage)
	implied := manage == nil && fqdn != nil
	if asked || implied {
		line := "127.0.1.1 " + strings.Join(strings.Fields(c.Text(fqdn)+" "+name.Text), " ") + "\n"
		c.file(name.NewScalar("/etc/hosts")).Append("append", inline(name, line))
	}
}

func (c cloud) file(path *node) *node { return findOrAdd(c.out, "storage.files", "path", path) }

func (c cloud) writeFile(n *node) {
	if !c.section(n, "path", "content", "source", "encoding", "owner", "permissions", "append", "defer") || !c.require(n, "path") {
		return
	}
	c.Bool(n.Get("defer")) // files are always written after users are created
	file := c.file(n.Get("path").NewScalar(path.Join("/", n.Get("path").Text)))
	if c.Bool(n.Get("append")) {
		file.Append("append", c.fileContent(n))
	} else {
		file.Set("contents", c.fileContent(n)).Set("overwrite", n.NewScalar("true")).Take("append")
	}
	if mode := n.Get("permissions"); mode != nil {
		file.Set("mode", c.permissions(mode))
	}
	owner := n.Get("owner")
	if owner != nil {
		c.ownsParents = append(c.ownsParents, file.Get("path").Text)
	}
	user, group, _ := strings.Cut(c.Text(owner), ":")
	for key, name := range map[string]string{"user": user, "group": group} {
		if _, err := strconv.Atoi(name); err == nil {
			file.Set(key, owner.NewMap().Set("id", owner.NewScalar(name)))
		} else if name != "" {
			file.Set(key, owner.NewMap().Set("name", owner.NewScalar(name)))
		}
	}
}

// permissions marks a mode as octal by quoting it. A bare number is octal to coreos-cloudinit
// and decimal to cloud-init, so it stays bare only if it is plausible as decimal alone:
// 644 means rw-r--r--, and so does 420.
func (c cloud) permissions(n *node) *node {
	mode := &node{At: n.At, Kind: document.String, Text: c.Text(n)}
	decimal, _ := strconv.Atoi(mode.Text) // 0 is not plausible
	octal, _ := strconv.ParseUint(mode.Text, 8, 12)
	if n.Kind == document.Plain && plausible(decimal) && !plausible(int(octal)) {
		mode.Kind = document.Plain
	}
	return mode
}

func (c cloud) fileContent(n *node) *node {
	if source := n.Get("source"); c.section(source, "uri", "headers") && c.require(source, "uri") {
		remote := source.NewMap().Set("source", source.Get("uri"))
		if headers := source.Get("headers"); c.Expect(headers, document.Map) {
			for _, header := range headers.Children {
				remote.Append("httpHeaders", header.NewMap().Set("name", header.NewScalar(header.Name)).Set("value", header))
			}
		}
		return remote
	}
	from, text := cmp.Or(n.Get("content"), n), c.Text(n.Get("content"))
	var compression *node
	for step := range strings.SplitSeq(strings.ToLower(c.Text(n.Get("encoding"))), "+") {
		switch step {
		case "", "text/plain":
		case "gz", "gzip":
			compression = from.NewScalar("gzip")
		case "b64", "base64":
			data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
			text = string(data)
			if err != nil {
				c.Errorf(from.At, "%v", err)
			}
		default:
			c.Errorf(n.Get("encoding").At, "unknown encoding; use b64, gzip or gzip+b64")
		}
	}
	return inline(from, text).Set("compression", compression)
}
