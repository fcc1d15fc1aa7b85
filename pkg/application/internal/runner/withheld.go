package runner

import (
	"encoding/json"
	"maps"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// withheldFile has the project's files that --keep-files has counted as delivered, by path. A later
// --replace-files releases them, and its revert takes them back.
const withheldFile = "withheld.json"

type withholding struct {
	Released bool   `json:"released,omitempty"`
	Document string `json:"document,omitempty"` // that has released it
}

func readWithheld(l project.Local) map[string]withholding {
	all := map[string]withholding{}
	text, _ := os.ReadFile(l.Path(withheldFile)) // it is missing until the first --keep-files
	_ = json.Unmarshal(text, &all)
	return all
}

// withheldIn returns the files of a mount that the project still has.
func (s *seeds) withheldIn(source string) []string {
	withheld := readWithheld(s.local)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(withheld)), func(name string) bool {
		return withheld[name].Released || s.sourceOf(name) != source || s.wanted[name] == ""
	})
}

// reopened returns the files that a consent now releases, or that a revert takes back. Their receipts do not count.
func (v *survey) reopened() (names []string) {
	withheld := readWithheld(v.local)
	for _, one := range v.services {
		for _, f := range one.Files {
			w, isListed := withheld[f.Path]
			releases := isListed && !w.Released && one.consent.ReplaceFiles
			takesBack := w.Released && v.restores && w.Document != v.document
			if releases || takesBack {
				names = append(names, f.Path)
			}
		}
	}
	return names
}

// adopt gives receipts to the files that count as delivered without being written.
func (s shipment) adopt(root *os.Root, receipts map[string]string, selects func(name string) bool) error {
	withheld := readWithheld(s.local)
	wasEmpty := len(withheld) == 0
	if !s.seeds.restores { // the trial of another document makes a release final
		maps.DeleteFunc(withheld, func(_ string, w withholding) bool { return w.Released && w.Document != s.document })
	}
	for name, f := range s.wanted {
		treatment := s.treat(name)
		countsAsDelivered := treatment == adopt || treatment == withhold
		if !selects(name) || !countsAsDelivered {
			continue
		}
		isNews := contentOf(receipts[name]) != contentOf(fingerprint(f)) && !isAsWritten(root, name, fingerprint(f))
		if treatment == withhold && isNews && !f.Mode.IsDir() {
			withheld[name] = withholding{}
		}
		receipts[name] = fingerprint(f)
	}
	if wasEmpty && len(withheld) == 0 {
		return nil
	}
	return writeIfChanged(s.local.Path(withheldFile), encode(withheld))
}

// deliverFile is writeFile, which also records what becomes of a withheld file.
func (s shipment) deliverFile(root *os.Root, f project.File, receipt string) error {
	withheld := readWithheld(s.local)
	w, isListed := withheld[f.Path]
	takesBack := w.Released && slices.Contains(s.reopened, f.Path)
	wasAbsent := takesBack && s.replaced()[f.Path].Receipt != fingerprint(f)
	var err error
	if wasAbsent {
		err = root.Remove(f.Path)
	} else {
		err = s.writeFile(root, f, receipt)
	}
	switch {
	case err != nil, !isListed:
		return err
	case takesBack:
		withheld[f.Path] = withholding{}
	case slices.Contains(s.reopened, f.Path):
		withheld[f.Path] = withholding{Released: true, Document: s.document}
	default:
		delete(withheld, f.Path)
	}
	return writeIfChanged(s.local.Path(withheldFile), encode(withheld))
}
