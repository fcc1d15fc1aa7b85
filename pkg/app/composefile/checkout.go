package composefile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/sops"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file has what differs for a project in a directory of configs. A replica reads that as root.

var errOutside = errors.New("its path leads out of the repository")

// confine must come before each use of a path of this host. The checkout has no link that leads out of it.
func (r *reader) confine(name string) error {
	if !r.request.Checkout.IsOnReplica() {
		return nil
	}
	relative, err := filepath.Rel(r.request.Checkout.Root, name)
	if err == nil && filepath.IsLocal(relative) && isPlain(name) {
		return nil
	}
	return errOutside
}

// isPlain is false for a path such as link/../file, in which the kernel and package filepath take .. for different directories.
func isPlain(name string) bool { return filepath.Clean(name) == name }

// confineSource is confine for a Compose file. Compose would download one that does not exist, if its name is a URL.
func (r *reader) confineSource(name string) error {
	if !r.request.Checkout.IsOnReplica() {
		return nil
	}
	if err := r.confine(name); err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	if _, err := os.Stat(name); err != nil {
		return fmt.Errorf("cannot read %s: the repository has no such file", name)
	}
	return nil
}

func (r *reader) projectDir() string {
	dir, _ := filepath.Abs(cmp.Or(r.request.Dir, filepath.Dir(r.request.Files[0]))) // without a working directory, no file can be read
	return dir
}

// inProject returns the path of a file from the project's directory.
func (r *reader) inProject(name string) string {
	name, _ = filepath.Abs(name) // as in projectDir
	relative, err := filepath.Rel(r.projectDir(), name)
	if err != nil { // it is on another drive
		return name
	}
	return filepath.ToSlash(relative)
}

// readFromCheckout returns a file of variables, followed by its secret. If neither exists, it is the file of the last deploy by hand.
func (r *reader) readFromCheckout(name string) ([]byte, error) {
	if err := r.confine(name); err != nil {
		return nil, err
	}
	secret, hasSecret := r.secretOf(name)
	earlier := r.request.Checkout.ByHand.Files[r.inProject(name)]
	text, err := readLimited(name)
	if err == nil {
		text, _, err = r.decrypt(name, text)
	}
	isAbsent := errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !isAbsent:
		return nil, err
	case hasSecret && isAbsent:
		return secret, nil
	case hasSecret:
		return slices.Concat(document.Normalize(text), []byte("\n"), secret), nil
	case isAbsent && len(earlier) > 0:
		r.byHand.files[name] = true
		return earlier, nil
	case isAbsent:
		return nil, absentVariables{r.secretFor(name)}
	}
	return text, nil
}

// decrypt returns a text as it is, unless SOPS has encrypted it and the project has keys. A check without a cluster gets stand-ins.
func (r *reader) decrypt(name string, text []byte) (plain []byte, hidden []string, err error) {
	switch checkout := r.request.Checkout; {
	case checkout == nil, !sops.IsEncrypted(text):
	case checkout.IsBlind:
		r.noteUnknown("%s", r.inProject(name)+sops.NeedsKey)
		text, err = sops.Mask(name, text, r.standIn)
	case len(checkout.SOPSKeys) > 0:
		plain, hidden, err = sops.Decrypt(name, text, checkout.SOPSKeys)
		for _, word := range wordPattern().FindAllString(strings.Join(hidden, " "), -1) {
			r.decrypted.Store(word, true)
		}
		return plain, hidden, err
	}
	return text, nil, err
}

// mayHaveOtherGroups reports whether a directory is above the project's, or is the top of a directory of configs.
func (r *reader) mayHaveOtherGroups(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, clusterfile.Name))
	return err == nil || filepath.Base(r.inProject(dir)) == ".."
}

// secretFor names the secret that continues a file of variables.
func (r *reader) secretFor(name string) string {
	return project.VariablesSecret(r.request.Group, r.inProject(name))
}

func (r *reader) projectSecret() string { return r.secretFor(r.projectEnvFile()) }

// secretOf returns the secret that continues a file of variables, without the byte order mark that would then be in its middle.
func (r *reader) secretOf(name string) (text []byte, exists bool) {
	text, exists = r.request.Checkout.Secrets[r.secretFor(name)]
	return document.Normalize(text), exists
}

// parseFromCheckout takes a text from readFromCheckout. Where a value refers to a variable, as a URL does to a password,
// the secret comes first and the last deploy by hand comes last, just as for the project.
func (r *reader) parseFromCheckout(text []byte, file types.EnvFile, into types.Mapping, lookup dotenv.LookupFn) error {
	secret, _ := r.secretOf(file.Path)
	secretFile := types.EnvFile{Path: "the cluster's secret " + r.secretFor(file.Path), Format: file.Format}
	inGit, ofSecret := bytes.TrimSuffix(text, secret), types.Mapping{}
	if err := r.parseVariables(secret, secretFile, ofSecret, lookup); err != nil {
		return err
	}
	for variable, value := range ofSecret {
		if !utf8.ValidString(value) {
			return notUTF8(secretFile.Path, variable)
		}
	}
	inFile := references{reader: r, text: inGit, first: ofSecret, then: lookup}
	if err := r.parseVariables(inGit, file, into, inFile.resolve); err != nil {
		return err
	}
	if inFile.unset != "" && r.isBlind() {
		r.noteUnknownVariable(inFile.unset, r.secretFor(file.Path))
	} else if inFile.unset != "" {
		return &project.PositionError{File: file.Path, Err: notSet(inFile.unset, r.secretFor(file.Path))}
	}
	inSecret := references{reader: r, text: secret, then: lookup} // it may refer to the variables in Git too
	if err := r.parseVariables(secret, secretFile, into, inSecret.resolve); err != nil {
		return err
	}
	if inSecret.unset != "" {
		return fmt.Errorf("%s: %w", secretFile.Path, notSet(inSecret.unset, r.secretFor(file.Path)))
	}
	r.byHand.noteFile(file.Path, into, cmp.Or(inFile.byHand, inSecret.byHand))
	return nil
}

// references are the variables that one text refers to.
type references struct {
	reader *reader
	text   []byte
	first  types.Mapping
	then   dotenv.LookupFn

	unset  string // the first that has neither a value nor a default
	byHand string // the first that is from the last deploy by hand
}

func (all *references) resolve(variable string) (string, bool) {
	r := all.reader
	if value, found := all.first[variable]; found {
		return r.insert(value), true
	}
	if value, found := all.then(variable); found {
		all.byHand = cmp.Or(all.byHand, r.byHand.causes[variable])
		return value, true
	}
	if value, found := r.request.Checkout.ByHand.Variables[variable]; found {
		all.byHand = cmp.Or(all.byHand, variable)
		return r.insert(value), true
	}
	if bytes.Contains(all.text, []byte("${"+variable+"}")) { // dollars refuses a bare name, without quoting it
		all.unset = cmp.Or(all.unset, variable)
	}
	return "", false
}

// absentVariables is fs.ErrNotExist with the way on.
type absentVariables struct{ secret string }

func (a absentVariables) Is(target error) bool { return target == fs.ErrNotExist }

func (a absentVariables) Error() string {
	return fmt.Sprintf("the directory lacks it; store it with 'nodectl secret set %s --no-nodes -f FILE'", a.secret)
}

// projectEnvFile returns the file from which the project takes its variables.
func (r *reader) projectEnvFile() string {
	return cmp.Or(cmp.Or(r.request.EnvFiles...), filepath.Join(r.projectDir(), ".env"))
}

// checkSet refuses a variable that has neither a value nor a default. Compose would only warn, and give a database an empty password.
func (r *reader) checkSet(text, variable string, isSet bool) error {
	if r.request.Checkout == nil || isSet {
		return nil
	}
	name := regexp.QuoteMeta(variable)
	if !regexp.MustCompile(`\$` + name + `\b|\$\{` + name + `\}`).MatchString(text) {
		return nil
	}
	if r.isBlind() {
		r.noteUnknownVariable(variable, r.projectSecret())
		return nil
	}
	return r.sources.atFirst(func(e entry) bool { return e.value.Value == text }, notSet(variable, r.projectSecret()))
}

func notSet(variable, secret string) error {
	const format = "the variable %s is not set; add it to the cluster's secret %s, or write ${%[1]s:-} if it may be empty"
	return fmt.Errorf(format, variable, secret)
}
