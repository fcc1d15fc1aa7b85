package runner

import (
	"encoding/json"
	"maps"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// withheldFile lists the project's files that --keep-files has counted as delivered. A later --replace-files writes them.
const withheldFile = "withheld.json"

func readWithheld(l project.Local) map[string]bool {
	names := map[string]bool{}
	text, _ := os.ReadFile(l.Path(withheldFile)) // it is missing until the first --keep-files
	_ = json.Unmarshal(text, &names)
	return names
}

// withheldIn returns the files of a mount that the project still has.
func (s *seeds) withheldIn(source string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(readWithheld(s.local))), func(name string) bool {
		return s.sourceOf(name) != source || s.wanted[name] == ""
	})
}

// released returns the withheld files that a consent now lets through.
func (v *survey) released() (names []string) {
	withheld := readWithheld(v.local)
	for _, one := range v.services {
		for _, f := range one.Files {
			if one.consent.ReplaceFiles && withheld[f.Path] {
				names = append(names, f.Path)
			}
		}
	}
	return names
}

// adopt gives receipts to the files that count as delivered without being written.
func (s shipment) adopt(receipts map[string]string, selects func(name string) bool) error {
	withheld := readWithheld(s.local)
	for name, f := range s.wanted {
		treatment := s.treat(name)
		countsAsDelivered := treatment == adopt || treatment == withhold
		if !selects(name) || !countsAsDelivered {
			continue
		}
		if treatment == withhold && !f.Mode.IsDir() && contentOf(receipts[name]) != contentOf(fingerprint(f)) {
			withheld[name] = true
		}
		receipts[name] = fingerprint(f)
	}
	if len(withheld) == 0 {
		return nil
	}
	return writeIfChanged(s.local.Path(withheldFile), encode(withheld))
}

// forgetWithheld follows the writing of a file.
func (s shipment) forgetWithheld(name string) error {
	withheld := readWithheld(s.local)
	if !withheld[name] {
		return nil
	}
	delete(withheld, name)
	return writeIfChanged(s.local.Path(withheldFile), encode(withheld))
}
