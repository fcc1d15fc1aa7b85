package provision

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A sight is what the owner can see on the node.
type sight struct {
	files    map[string]string
	admitted []string
	identity [2]string
	swapID   string
	name     string
}

func (w *world) look() sight {
	s := sight{files: map[string]string{}, admitted: w.admitted(), identity: w.identity(), swapID: w.swapID(), name: w.read("/etc/hostname")}
	for _, path := range paths() {
		s.files[path] = w.read(path)
	}
	return s
}

func (w *world) keyFiles() []string {
	return w.glob("/etc/ssh/authorized_keys.d/*", "/var/home/*/.ssh/authorized_keys", "/var/root/.ssh/authorized_keys")
}

// admitted returns the keys that log in as any user.
func (w *world) admitted() []string {
	var text string
	for _, file := range w.keyFiles() {
		text += w.read(file)
	}
	return slices.DeleteFunc(slices.Clone(w.keys), func(key string) bool { return !strings.Contains(text, keyText(key)) })
}

// checkAlways has the statements that hold after every step.
func (w *world) checkAlways() (err error) {
	admitted := w.admitted()
	if len(admitted) == 0 {
		err = sequence.Violated("the owner cannot log in", "no key is left")
	}
	w.revoked = slices.DeleteFunc(w.revoked, func(key string) bool {
		isBack := slices.Contains(admitted, key)
		if isBack {
			err = errors.Join(err, sequence.Violated("a revoked key gets in", key))
		}
		return isBack // each violation is reported once
	})
	named := regexp.MustCompile(`/[^\s:;,'"]+`).FindAllString(w.printed(), -1)
	for text, path := range w.precious {
		holds := func(name string) bool { return !strings.HasPrefix(name, "/dev/") && w.read(name) == text }
		if !holds(path) && !slices.ContainsFunc(named, holds) {
			err = errors.Join(err, sequence.Violated("content is lost", fmt.Sprintf("%q is neither in %s nor in a file that a message names", text, path)))
			delete(w.precious, text)
		}
	}
	return err
}

func (w *world) checkSame(before sight, names []string) error {
	for _, path := range names {
		was, is := before.files[path], w.read(path)
		switch is {
		case was:
		case "":
			return sequence.Violated("the owner's file is deleted", path)
		default:
			return sequence.Violated("the owner's file is reset", fmt.Sprintf("%s has %q, and had %q", path, is, was))
		}
	}
	return nil
}

func (w *world) checkFiles(files map[string]string) error {
	for path, word := range files {
		if got := w.read(path); got != content(path, word) {
			return sequence.Violated("a config is not applied", fmt.Sprintf("%s has %q, not %s", path, got, word))
		}
	}
	return nil
}

func (w *world) checkAdmitted(keys ...string) error {
	for _, key := range keys {
		if !slices.Contains(w.admitted(), key) {
			return sequence.Violated("a key does not get in", key)
		}
	}
	return nil
}

// checkStartedOver is for a first boot, after which the node is as the platform says.
func (w *world) checkStartedOver() error {
	w.revoked, w.configKeys = nil, nil
	if w.platform.proxmox {
		w.configKeys = slices.Clone(w.platform.keys)
	}
	for _, path := range paths() {
		w.decided[path] = w.read(path) != "" && w.platform.files[path] == ""
	}
	var blank error
	if w.swapID() == "" {
		blank = sequence.Violated("a blank disk stays blank", dataDisk)
		w.host("mkswap", w.root+dataDisk)
	}
	return errors.Join(blank, w.checkFiles(w.platform.files), w.checkAdmitted(w.platform.keys...), w.checkSettings(true))
}

// checkPlatformFiles requires that a file changes if the platform has changed it and the owner has not, and only then.
func (w *world) checkPlatformFiles(before sight, was platform) (err error) {
	for _, path := range paths() {
		old, word := was.files[path], w.platform.files[path]
		fillsGap := old == "" && word != "" && before.files[path] == ""
		switch {
		case old == word, w.decided[path] && !fillsGap:
			err = errors.Join(err, w.checkSame(before, []string{path}))
		case w.decided[path]: // the owner has deleted another file of that name
			w.decided[path] = w.read(path) == ""
		case word != "":
			err = errors.Join(err, w.checkFiles(map[string]string{path: word}))
		case w.read(path) == before.files[path]:
			err = errors.Join(err, sequence.Violated("a withdrawn file stays", path))
		default:
			w.decided[path] = w.read(path) != "" // what it replaced is back
		}
	}
	return err
}

// checkPlatformKeys requires that only the platform's own changes admit or remove a key.
func (w *world) checkPlatformKeys(before sight, was platform) error {
	offered := slices.DeleteFunc(slices.Clone(w.platform.keys), func(key string) bool { return slices.Contains(was.keys, key) })
	if w.platform.proxmox {
		w.configKeys = append(w.configKeys, offered...)
	}
	staying := offered
	for _, key := range before.admitted {
		withdrawn := slices.Contains(was.keys, key) && !slices.Contains(w.platform.keys, key)
		switch {
		case !withdrawn && !slices.Contains(w.lastResort, key):
			staying = append(staying, key)
		case !slices.Contains(w.admitted(), key):
		case len(w.admitted()) == 1:
			w.lastResort = append(w.lastResort, key)
		case withdrawn:
			return sequence.Violated("a withdrawn key gets in", key)
		}
	}
	return w.checkAdmitted(staying...)
}

func (w *world) checkIdentity(before sight, isCopy bool) error {
	now := w.identity()
	switch {
	case isCopy && (now[0] == before.identity[0] || now[1] == before.identity[1]):
		return sequence.Violated("a copy has the original's identity", w.platform.name)
	case !isCopy && now != before.identity:
		return sequence.Violated("a node loses its identity", w.platform.name)
	}
	return nil
}

func (w *world) checkDisk(before sight, wasBlank bool) error {
	if !wasBlank && w.swapID() != before.swapID {
		return sequence.Violated("a disk is wiped", dataDisk)
	}
	return nil
}

// checkPasswords requires that the platform's present password is the only one.
func (w *world) checkPasswords() error {
	var want []string
	if w.platform.proxmox && w.platform.password != "" {
		want = []string{w.platform.user + ":" + passwordHash(w.platform.password)}
	}
	if got := regexp.MustCompile(`(?m)^[^:]+:\$[^:]+`).FindAllString(w.read("/etc/shadow"), -1); !slices.Equal(got, want) {
		return sequence.Violated("the passwords are not the platform's", fmt.Sprint(got))
	}
	return nil
}

// checkSettings checks the passwords, the name server and, on a new VM, the host name.
func (w *world) checkSettings(isNew bool) error {
	if name := w.read("/etc/hostname"); isNew && name != w.platform.name+"\n" {
		return sequence.Violated("the host name is wrong", name)
	}
	var network string
	for _, file := range w.glob("/etc/systemd/network/*", "/etc/systemd/network/*/*") {
		network += w.read(file)
	}
	if !slices.Contains(strings.FieldsFunc(network, func(r rune) bool { return r == '=' || r <= ' ' }), w.platform.dns) {
		return sequence.Violated("the network is not applied", network)
	}
	return w.checkPasswords()
}
