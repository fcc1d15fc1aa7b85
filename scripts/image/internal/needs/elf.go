package needs

import (
	"bytes"
	"debug/elf"
	"encoding/json"
	"regexp"
	"strings"
)

// section returns the contents of a section of an ELF file, or nil if it has none of that name.
func section(data []byte, name string) ([]byte, error) {
	f, err := elf.NewFile(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	s := f.Section(name)
	if s == nil {
		return nil, nil
	}
	return s.Data()
}

// ModuleInfo returns the values of each key that modinfo(8) prints for an uncompressed module.
func ModuleInfo(module []byte) (map[string][]string, error) {
	data, err := section(module, ".modinfo")
	if err != nil {
		return nil, err
	}
	info := map[string][]string{}
	for entry := range strings.SplitSeq(string(data), "\x00") {
		key, value, _ := strings.Cut(entry, "=")
		if value != "" {
			info[key] = append(info[key], value)
		}
	}
	return info, nil
}

// ofModule returns a kernel module's firmware, and the dependencies that modules.dep lacks.
func ofModule(data []byte) ([]Need, error) {
	info, err := ModuleInfo(data)
	if err != nil {
		return nil, err
	}
	found := each(Firmware, info["firmware"])
	for _, list := range append(info["softdep"], info["weakdep"]...) {
		for word := range strings.FieldsSeq(list) {
			if word != "pre:" && word != "post:" {
				found = append(found, Need{Kind: Module, Name: word})
			}
		}
	}
	return found, nil
}

// ofProgram returns the libraries that a program or library says it opens while it runs:
// https://systemd.io/ELF_DLOPEN_METADATA. Those that it is linked to are root.Tree's concern.
func ofProgram(data []byte) ([]Need, error) {
	if !bytes.HasPrefix(data, []byte(elf.ELFMAG)) {
		return ofScript(data), nil
	}
	notes, err := section(data, ".note.dlopen")
	if err != nil {
		return nil, err
	}
	var found []Need
	// Each note holds a JSON array that ends in a zero byte.
	for _, text := range regexp.MustCompile(`\[\{[^\x00]*`).FindAll(notes, -1) {
		var entries []struct{ Soname []string }
		if err := json.Unmarshal(text, &entries); err != nil {
			return nil, err
		}
		for _, entry := range entries {
			// The first of several names is the preferred one.
			found = append(found, each(Library, entry.Soname[:min(1, len(entry.Soname))])...)
		}
	}
	return found, nil
}

// ofScript returns a script's interpreter.
func ofScript(data []byte) []Need {
	first, _, _ := bytes.Cut(data, []byte("\n"))
	command, ok := strings.CutPrefix(string(first), "#!")
	if !ok {
		return nil
	}
	return program(command, "/usr/bin")
}
