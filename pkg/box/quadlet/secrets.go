package quadlet

import (
	"cmp"
	"fmt"
	slashpath "path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// clusterSecrets has a file for each secret that the node was given.
const clusterSecrets = "/run/corebox/secrets"

// privateDir returns a directory in memory that only root can enter, and that lasts as long as the service.
func (d *draft) privateDir() string {
	const dir = "/run/corebox/quadlet/%N"
	if create := "ExecStartPre=/usr/bin/install -d -m 0700 " + dir; !slices.Contains(d.own, create) {
		d.own = append(d.own, create, "ExecStopPost=-/usr/bin/rm -rf "+dir)
	}
	return dir
}

// awaitSecret returns the file of a cluster's secret, and has the service wait for it.
func (d *draft) awaitSecret(name string) (string, error) {
	const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	if name == "" || !strings.Contains(alphanumeric, name[:1]) || strings.Trim(name, alphanumeric+"-_.") != "" {
		return "", fmt.Errorf("%q is not the name of a secret", name)
	}
	d.needs = lists.AppendNew(d.needs, "corebox-secret@"+name+".service")
	return slashpath.Join(clusterSecrets, name), nil
}

// client returns the command box, with the registry credentials of AuthFile=. podman's auth.json
// has the format of Docker's config.json.
func (d *draft) client() []string {
	l := d.last(d.section, "AuthFile")
	if l.value == "" {
		return []string{box}
	}
	file := d.beside(l.value)
	if slashpath.Dir(file) == clusterSecrets {
		if _, err := d.awaitSecret(slashpath.Base(file)); err != nil {
			d.fail(l, "AuthFile=: %w", err)
		}
	}
	dir := d.privateDir()
	d.exec("ExecStartPre", "/usr/bin/install", "-m", "0600", file, dir+"/config.json")
	return []string{box, "--config", dir}
}

// secrets gives the container secrets of the cluster, with the options of podman's --secret.
func (d *draft) secrets() {
	for i, l := range d.arguments("Secret") {
		if err := d.secret(i, l.value); err != nil {
			d.fail(l, "Secret=%s: %w", l.value, err)
		}
	}
}

// exportFile is a script that runs a command with a variable $1, which has the content of the file $2.
const exportFile = `value=$$(cat "$$2") && export "$$1=$$value" && shift 2 && exec "$$@"`

func (d *draft) secret(position int, value string) error {
	options := map[string]string{}
	for i, option := range strings.Split(value, ",") {
		key, value, assigns := strings.Cut(option, "=")
		if i == 0 && !assigns {
			key, value = "source", option
		}
		if !slices.Contains([]string{"source", "type", "target", "uid", "gid", "mode"}, key) || value == "" {
			return fmt.Errorf("cannot use %q: the options are type, target, uid, gid and mode", option)
		}
		options[key] = value
	}
	file, err := d.awaitSecret(options["source"])
	if err != nil {
		return err
	}
	d.own = append(d.own, "X-Secret="+options["source"]) // noded restarts the service when the secret changes
	target := cmp.Or(options["target"], options["source"])
	switch options["type"] {
	case "", "mount":
		return d.mountSecret(file, fmt.Sprint(d.privateDir(), "/secret", position), target, options)
	case "env":
		if options["uid"]+options["gid"]+options["mode"] != "" {
			return fmt.Errorf("the variable %s has no uid, gid or mode", target)
		}
		d.wrapper = append(d.wrapper, "/usr/bin/sh", "-c", exportFile, "sh", target, file)
		d.option("--env", target)
		return nil
	}
	return fmt.Errorf("cannot use type=%s: use mount or env", options["type"])
}

// mountSecret binds a copy, so that each container has the owner and the mode that it asks for.
func (d *draft) mountSecret(file, copied, target string, options map[string]string) error {
	uid, gid, mode := cmp.Or(options["uid"], "0"), cmp.Or(options["gid"], "0"), cmp.Or(options["mode"], "0444")
	for _, id := range []string{uid, gid} {
		if !isID(id) {
			return fmt.Errorf("the ID %q is not a number", id)
		}
	}
	if _, err := strconv.ParseUint(mode, 8, 9); err != nil {
		return fmt.Errorf("invalid mode %q: use an octal number such as 0400", mode)
	}
	if !slashpath.IsAbs(target) {
		target = slashpath.Join("/run/secrets", target)
	}
	d.own = append(d.own, "ExecStartPre="+join([]string{"/usr/bin/install", "-m", mode, "-o", uid, "-g", gid, file, copied}))
	d.option("--mount", "type=bind,source="+copied+",target="+target+",readonly")
	return nil
}
