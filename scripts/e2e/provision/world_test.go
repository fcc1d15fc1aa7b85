package provision

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// paths are the files that platforms, configs, the owner and applications all write.
func paths() []string {
	return []string{"/etc/corebox/firewall.conf", "/etc/systemd/system/web.service", "/etc/app/app.conf", "/var/srv/data/counter"}
}

// A world is a VM, with what its owner knows about it.
type world struct {
	*node
	sequence.Outcome
	platform platform
	created  bool
	words    int

	// precious has the path of each text that was written by hand or by an application, and not removed that way.
	precious map[string]string
	// decided has the paths that the owner has applied, edited or deleted.
	decided map[string]bool
	// keys are all keys so far, and revoked those that the owner has taken away.
	keys, revoked []string
	// configKeys are the keys that the node has from configs, which the next one replaces.
	configKeys []string
	// appliedKey is the key of the config that the owner has applied, or "".
	appliedKey string
	// lastResort are withdrawn keys that have stayed because the node had no other. They may go at any time.
	lastResort []string
}

func (w *world) word(prefix string) string {
	w.words++
	return prefix + strconv.Itoa(w.words)
}

// Next returns a verb and its operands. "cut N" before that makes the power fail at the Nth sync.
func (w *world) Next(random *rand.Rand) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	files := func() (text string) {
		for _, path := range paths() {
			text += pick("", " "+path+"="+w.word("config"))
		}
		return text
	}
	cut := pick("", "", "", fmt.Sprintf("cut %d ", 1+random.IntN(30)))
	if !w.created {
		return cut + "create " + pick("proxmox", "nocloud") + " " + pick("uuid", "uuid", "bare") + files()
	}
	path, key := pick(paths()...), pick(w.keys...)
	steps := []func() string{
		func() string { return "edit " + path + " " + w.word("hand") },
		func() string { return "edit " + path + " " + w.word("hand") },
		func() string { return "delete " + path },
		func() string { return "authorize " + w.word("key") },
		func() string { return "revoke " + key },
		func() string { return cut + "apply " + w.word("key") + files() },
		func() string { return "apply-keyless " + pick("nobody", "guest") + files() },
		func() string { return "apply-keyless " + pick("nobody", "guest") + files() },
		func() string { return cut + "detach " + pick("snippet", "logins", "network", "drive") },
		func() string { return cut + "detach snippet" },
		func() string { return cut + "attach" },
		func() string { return "typo " + pick("syntax", "header", "key") },
		func() string {
			return "try " + path + " " + w.word("config") + " " + w.word("hand") + " " + pick("revert", "reboot")
		},
		func() string { return cut + "reboot" },
		func() string { return cut + "new-id " + w.word("id") },
		func() string { return cut + "dns 192.0.2." + strconv.Itoa(2+random.IntN(200)) },
		func() string { return cut + "user " + w.word("user") },
		func() string { return cut + "password" + pick("", " "+w.word("secret"), " "+w.word("secret")) },
		func() string { return cut + "offer-key " + w.word("key") },
		func() string { return cut + "withdraw-key " + key },
		func() string { return cut + "offer-file " + path + " " + w.word("config") },
		func() string { return cut + "withdraw-file " + path },
		func() string { return cut + "copy " + w.word("vm") + pick("", " "+w.word("key")) },
		func() string { return cut + "template " + w.word("vm") + " " + pick("blank", "used") },
	}
	return steps[random.IntN(len(steps))]()
}

func parseFiles(words []string) map[string]string {
	files := map[string]string{}
	for _, word := range words {
		path, text, _ := strings.Cut(word, "=")
		files[path] = text
	}
	return files
}

func parseStep(step string) (verb string, args []string, cutAt int) {
	words := strings.Fields(step)
	if words[0] == "cut" {
		cutAt, _ = strconv.Atoi(words[1])
		words = words[2:]
	}
	return words[0], words[1:], cutAt
}

func (w *world) Kind(step string) string {
	verb, _, _ := parseStep(step)
	return verb
}

func (w *world) Kinds() []string {
	return strings.Fields(`create edit delete authorize revoke apply apply-keyless try typo detach attach reboot new-id dns user password
		offer-key withdraw-key offer-file withdraw-file copy template`)
}

func (w *world) Do(step string) error {
	verb, args, cutAt := parseStep(step)
	if w.created == (verb == "create") {
		w.Skipped()
		return nil
	}
	var err error
	switch verb {
	case "create":
		err = w.create(args, cutAt)
	case "edit":
		w.edit(args[0], args[1])
	case "delete":
		w.edit(args[0], "")
	case "authorize":
		const file = "/var/home/core/.ssh/authorized_keys"
		w.keys = append(w.keys, args[0])
		w.write(file, w.read(file)+keyLine(args[0])+"\n")
	case "revoke":
		w.revoke(args[0])
	case "apply":
		err = w.apply(args[0], parseFiles(args[1:]), cutAt)
	case "apply-keyless":
		err = w.applyKeyless(args[0] == "guest", parseFiles(args[1:]))
	case "try":
		err = w.try(args[0], args[1], args[2], args[3])
	case "typo":
		err = w.typo(args[0])
	case "template":
		err = w.template(args[0], args[1] == "blank", cutAt)
	default:
		err = w.restart(verb, args, cutAt)
	}
	return errors.Join(err, w.checkAlways())
}

func (w *world) create(args []string, cutAt int) error {
	w.created, w.keys = true, []string{"first", "second"}
	w.platform = platform{
		proxmox: args[0] == "proxmox", hasUUID: args[1] == "uuid",
		name: "vm", user: "core", dns: "192.0.2.1", keys: slices.Clone(w.keys), files: parseFiles(args[2:]),
	}
	w.attachBlankDisk()
	if err := w.powerOn(cutAt); err != nil {
		return err
	}
	return w.checkStartedOver()
}

// powerOn gives the VM what the platform has for it now.
func (w *world) powerOn(cutAt int) error {
	w.setDrive(w.platform.drive())
	if w.platform.hasUUID {
		w.write("/sys/class/dmi/id/product_uuid", w.platform.uuid())
	}
	w.cutAt = cutAt
	if err := w.start(); err != nil {
		return sequence.Violated("a boot fails", err.Error())
	}
	return nil
}

// edit deletes the file if there is no word.
func (w *world) edit(path, word string) {
	delete(w.precious, w.read(path))
	w.decided[path] = true
	if word == "" {
		w.remove(path)
		return
	}
	w.precious[content(path, word)] = path
	w.write(path, content(path, word))
}

func (w *world) revoke(key string) {
	admitted := w.admitted()
	if len(admitted) < 2 || !slices.Contains(admitted, key) {
		w.Skipped()
		return
	}
	for _, file := range w.keyFiles() {
		w.write(file, strings.ReplaceAll(w.read(file), keyLine(key)+"\n", ""))
	}
	w.revoked = append(w.revoked, key)
}

func (w *world) writeConfig(keys []string, files map[string]string) string {
	const name = "/tmp/config.bu"
	w.write(name, butane(files, "passwd: {users: [{name: core, ssh_authorized_keys: "+keyList(keys)+"}]}\nstorage:\n"))
	return name
}

func (w *world) apply(key string, files map[string]string, cutAt int) error {
	before := w.look()
	w.keys, w.cutAt = append(w.keys, key), cutAt
	err := w.nodectl("config", "apply", w.writeConfig([]string{key}, files))
	w.cutAt = 0
	if errors.Is(err, errPowerCut) {
		err = w.powerOn(0)
		if err == nil && !slices.Contains(w.admitted(), key) {
			w.Skipped()
			return w.checkSame(before, paths())
		}
	}
	if err != nil {
		return sequence.Violated("a config is refused", err.Error())
	}
	w.revoked = append(w.revoked, w.configKeys...)
	w.configKeys, w.appliedKey = []string{key}, key
	return errors.Join(w.checkApplied(before, files), w.checkAdmitted(key))
}

// applyKeyless applies a config that gives no administrator a key. A guest has one, but no sudo.
func (w *world) applyKeyless(hasGuest bool, files map[string]string) error {
	const name = "/tmp/config.bu"
	before, accounts := w.look(), ""
	if hasGuest {
		accounts = "passwd: {users: [{name: guest, ssh_authorized_keys: " + keyList([]string{"guest"}) + "}]}\n"
	}
	w.write(name, butane(files, accounts+"storage:\n"))
	staying := slices.DeleteFunc(w.admitted(), func(key string) bool { return key == w.appliedKey })
	err := w.nodectl("config", "apply", name)
	if err != nil && len(staying) > 0 {
		return sequence.Violated("a config is refused", err.Error())
	}
	if err != nil {
		w.Refused()
		return w.checkSame(before, paths())
	}
	w.revoked = append(w.revoked, w.appliedKey)
	isWithdrawn := func(key string) bool { return slices.Contains(w.lastResort, key) }
	return errors.Join(w.checkAdmitted(slices.DeleteFunc(staying, isWithdrawn)...), w.checkApplied(before, files))
}

// checkApplied is for a config of the owner's, none of which names the node.
func (w *world) checkApplied(before sight, files map[string]string) error {
	for _, path := range paths() {
		w.decided[path] = w.decided[path] || files[path] != "" || w.platform.files[path] != ""
	}
	if name := w.read("/etc/hostname"); name != before.name {
		return sequence.Violated("the node loses its name", name)
	}
	return w.checkFiles(files)
}

// try writes over a file of a config on trial, which is then undone.
func (w *world) try(path, configWord, handWord, end string) error {
	before := w.look()
	config := w.writeConfig([]string{"trial"}, map[string]string{path: configWord})
	if err := w.nodectl("config", "apply", "--try", "1h", config); err != nil {
		return sequence.Violated("a config is refused", err.Error())
	}
	w.precious[content(path, handWord)] = path
	w.write(path, content(path, handWord))
	var err error
	if end == "revert" {
		err = w.nodectl("config", "revert")
	} else {
		err = w.powerOn(0)
	}
	return errors.Join(err, w.checkSame(before, paths()))
}

// typo boots with a mistake in the snippet, and then with the corrected one.
func (w *world) typo(kind string) error {
	if w.platform.missing != "" {
		w.Skipped()
		return nil
	}
	before := w.look()
	w.platform.typo = kind
	_ = w.powerOn(0) // the node may refuse it
	w.platform.typo = ""
	if err := w.checkSame(before, paths()); err != nil {
		return err
	}
	return w.restart("new-id", []string{w.platform.nonce + "x"}, 0)
}

func (w *world) template(name string, blank bool, cutAt int) error {
	before := w.look()
	if err := w.nodectl("template", "--confirm", w.host("uname", "-n")); err != nil {
		return err
	}
	w.platform.name, w.platform.missing = name, ""
	if blank {
		w.attachBlankDisk()
	}
	if err := w.powerOn(cutAt); err != nil {
		return err
	}
	return errors.Join(w.checkStartedOver(), w.checkIdentity(before, true), w.checkDisk(before, blank))
}

// restart changes something at the platform, or nothing, and boots.
func (w *world) restart(verb string, args []string, cutAt int) error {
	before, was := w.look(), w.platform
	p := &w.platform
	p.keys, p.files = slices.Clone(p.keys), maps.Clone(p.files)
	if p.bringsBack(verb) {
		p.missing = ""
	}
	switch verb {
	case "reboot", "attach":
	case "detach":
		p.missing = args[0]
	case "new-id":
		p.nonce = args[0]
	case "dns":
		p.dns = args[0]
	case "user":
		p.user = args[0]
	case "password":
		p.password = strings.Join(args, "")
	case "offer-key":
		p.keys, w.keys = append(p.keys, args[0]), append(w.keys, args[0])
	case "withdraw-key":
		if len(p.keys) > 1 {
			p.keys = slices.DeleteFunc(p.keys, func(key string) bool { return key == args[0] })
		}
	case "offer-file":
		p.files[args[0]] = args[1]
	case "withdraw-file":
		delete(p.files, args[0])
	case "copy":
		p.name = args[0]
		if len(args) > 1 {
			p.keys, w.keys = []string{args[1]}, append(w.keys, args[1])
		}
	default:
		return fmt.Errorf("unknown verb %q", verb)
	}
	if err := w.powerOn(cutAt); err != nil {
		return err
	}
	return errors.Join(w.checkPlatformFiles(before, was), w.checkPlatformKeys(before, was),
		w.checkIdentity(before, verb == "copy"), w.checkDisk(before, false), w.checkSettings(verb == "copy"))
}
