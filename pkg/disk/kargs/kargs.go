// Package kargs describes how a node's kernel command line differs from that of its image,
// and which differences are allowed. Package plan writes an Edit for each config, and package
// bootdisk puts their sum into effect. See docs/adr/0033-kernel-arguments.md.
package kargs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Dir holds one Edit for each of a node's configs, as NAME.json.
const Dir = "/etc/corebox/kernel-arguments.d"

// maxSize bounds each list of an Edit, in bytes. Linux takes 2047 for the whole command line.
const maxSize = 1024

// An Edit changes the command line of an image. The zero Edit changes nothing.
type Edit struct {
	Add []string `json:"add,omitempty"`
	// Remove holds arguments of the image. A name without a value stands for all its values.
	Remove []string `json:"remove,omitempty"`
}

// Empty reports whether the edit lists no argument.
func (e Edit) Empty() bool { return len(e.Add)+len(e.Remove) == 0 }

// Equal reports whether two edits list the same arguments in the same order.
func (e Edit) Equal(other Edit) bool {
	return slices.Equal(e.Add, other.Add) && slices.Equal(e.Remove, other.Remove)
}

// String describes the edit for people.
func (e Edit) String() string {
	var parts []string
	if len(e.Add) > 0 {
		parts = append(parts, "with "+strings.Join(e.Add, " "))
	}
	if len(e.Remove) > 0 {
		parts = append(parts, "without "+strings.Join(e.Remove, " "))
	}
	if len(parts) == 0 {
		return "the defaults"
	}
	return strings.Join(parts, ", ")
}

// Apply returns the edited command line. Added arguments come last, so they win.
func (e Edit) Apply(commandLine string) string {
	arguments := slices.DeleteFunc(strings.Fields(commandLine), func(argument string) bool {
		removed := slices.ContainsFunc(e.Remove, func(pattern string) bool { return matches(pattern, argument) })
		replaced := slices.ContainsFunc(e.Add, func(added string) bool { return sameSerialDriver(added, argument) })
		return removed || replaced || slices.Contains(e.Add, argument)
	})
	return strings.Join(append(arguments, e.Add...), " ")
}

// sameSerialDriver reports whether two arguments name consoles of one serial driver. Linux writes
// only to the first port of each driver that it is given.
func sameSerialDriver(a, b string) bool {
	return slices.ContainsFunc([]string{"console=ttyS", "console=ttyAMA"}, func(driver string) bool {
		return strings.HasPrefix(a, driver) && strings.HasPrefix(b, driver)
	})
}

func matches(pattern, argument string) bool {
	name, value, hasValue := split(pattern)
	argumentName, argumentValue, _ := split(argument)
	if name == "console" { // the device counts, not how its speed is spelled
		value, _, _ = strings.Cut(value, ",")
		argumentValue, _, _ = strings.Cut(argumentValue, ",")
	}
	return name == argumentName && (!hasValue || value == argumentValue)
}

// split treats "-" and "_" in a name alike, as Linux does.
func split(argument string) (name, value string, hasValue bool) {
	name, value, hasValue = strings.Cut(argument, "=")
	return strings.ReplaceAll(name, "-", "_"), value, hasValue
}

// CheckAdd refuses an argument that a node must not be given.
func CheckAdd(argument string) error {
	if err := checkChange(argument); err != nil {
		return err
	}
	name, value, _ := split(argument)
	seconds, err := strconv.ParseInt(value, 10, 32)
	reboots := err == nil && seconds != 0
	if name == "panic" && !reboots {
		return fmt.Errorf("cannot use %s: %w", argument, errPanic)
	}
	return nil
}

// CheckRemove refuses an argument that a node must keep.
func CheckRemove(argument string) error {
	if err := checkChange(argument); err != nil {
		return err
	}
	if name, _, _ := split(argument); name == "panic" {
		return fmt.Errorf("cannot remove %s: %w", argument, errPanic)
	}
	return nil
}

var errPanic = errors.New("a node must reboot after a kernel panic, or it cannot fall back from a bad update")

func checkChange(argument string) error {
	// The two bootloaders, Linux and systemd do not agree on quoting.
	unsafe := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"'\`, r) }
	name, _, _ := split(argument)
	switch {
	case name == "" || strings.ContainsFunc(argument, unsafe):
		return fmt.Errorf("cannot use %q: a kernel argument is NAME or NAME=VALUE in ASCII, without spaces, quotes or backslashes", argument)
	case name == "__":
		return errors.New(`cannot use "--": Linux would ignore the arguments after it`)
	case name == "corebox" || strings.HasPrefix(name, "corebox."):
		return fmt.Errorf("cannot change %s: only the image and its bootloader set arguments that begin with corebox", argument)
	case slices.Contains([]string{"roothash", "root", "init", "rdinit", "initrd", "initrdmem", "noinitrd"}, name):
		return fmt.Errorf("cannot change %s: a node always boots the verified root of its version", argument)
	}
	return nil
}

// Check refuses an edit that is too long or has a refused argument.
func (e Edit) Check() error {
	for _, argument := range e.Add {
		if err := CheckAdd(argument); err != nil {
			return err
		}
	}
	for _, argument := range e.Remove {
		if err := CheckRemove(argument); err != nil {
			return err
		}
	}
	if size := max(len(strings.Join(e.Add, " ")), len(strings.Join(e.Remove, " "))); size > maxSize {
		return fmt.Errorf("cannot use %d bytes of kernel arguments: the limit is %d", size, maxSize)
	}
	return nil
}

// Encode returns the contents of a file in Dir.
func (e Edit) Encode() []byte {
	text, _ := json.Marshal(e) // strings always marshal
	return append(text, '\n')
}

// Decode reads and checks what Encode wrote.
func Decode(text []byte) (Edit, error) {
	var e Edit
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&e); err != nil {
		return Edit{}, err
	}
	if decoder.More() {
		return Edit{}, errors.New("there is more than one JSON value")
	}
	return e, e.Check()
}

// DecodeStored reads an edit that is in effect already. Another version may have stored it,
// with other rules, so it is not checked.
func DecodeStored(text []byte) (e Edit, err error) {
	err = json.Unmarshal(text, &e)
	return e, err
}

// Load joins the edits in Dir below a root, in the order of their names.
func Load(root fs.FS) (Edit, error) {
	dir := strings.TrimPrefix(Dir, "/")
	files, err := fs.ReadDir(root, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Edit{}, fmt.Errorf("cannot read the kernel arguments: %w", err)
	}
	var all Edit
	for _, file := range files {
		if path.Ext(file.Name()) != ".json" {
			continue
		}
		text, err := fs.ReadFile(root, path.Join(dir, file.Name()))
		if err != nil {
			return Edit{}, fmt.Errorf("cannot read the kernel arguments: %w", err)
		}
		e, err := Decode(text)
		if err != nil {
			return Edit{}, fmt.Errorf("cannot read %s/%s: %w", Dir, file.Name(), err)
		}
		all = Edit{Add: union(all.Add, e.Add), Remove: union(all.Remove, e.Remove)}
	}
	return all, all.Check()
}

// union keeps repetitions within one list, which can matter, as in hugepagesz= and hugepages=.
func union(first, second []string) []string {
	second = slices.DeleteFunc(second, func(argument string) bool { return slices.Contains(first, argument) })
	return append(first, second...)
}
