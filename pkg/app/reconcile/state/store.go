package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// version is the format of a Record. A new field needs no new version; see codec.CheckNeeds.
const version = 1

// The files of a Record beside project.StateFile.
const (
	dataPrefix    = "places."  // + the service
	volumesPrefix = "volumes." // + the service
	consentsFile  = "consents.json"
	imagesFile    = "images.json"
)

type plainRecord Record // without the methods, which would call themselves

// MarshalJSON returns the content of project.StateFile.
func (r Record) MarshalJSON() ([]byte, error) { return codec.Record.Encode(plainRecord(r)) }

// UnmarshalJSON undoes MarshalJSON.
func (r *Record) UnmarshalJSON(text []byte) error {
	return codec.Record.Decode(text, (*plainRecord)(r))
}

// An UnreadableError is about state that exists, and cannot be read. It never means "nothing there".
type UnreadableError struct {
	File  string
	Cause error
}

func (e UnreadableError) Error() string {
	return fmt.Sprintf("cannot read %s: %v; restore that file, or delete it, after which the node knows only what the group's containers show", e.File, e.Cause)
}

// Read decodes a file of a project's directory. A missing file leaves the value as it is.
func Read[T any](l projectdir.Local, name string, into *T) error {
	text, err := os.ReadFile(l.Path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && string(bytes.TrimSpace(text)) != "null" { // which would leave a nil map
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return UnreadableError{l.Path(name), err}
	}
	return nil
}

// Write leaves a file that has this content already, so that a node with a full disk can boot.
func Write(l projectdir.Local, name string, text []byte) error {
	return atomicfile.Update(l.Path(name), text, 0o600)
}

// Load returns an empty record for a project that the node has never had. With an error it returns what it could read.
func Load(l projectdir.Local) (Record, error) {
	r := Record{Version: version}
	failure := Read(l, project.StateFile, &r)
	if r.Version != version {
		failure = fmt.Errorf("cannot read %s: it has version %d; update the node to the release that wrote it", l.Path(project.StateFile), r.Version)
	}
	if err := codec.CheckNeeds(r.Unknown); err != nil {
		failure = fmt.Errorf("cannot read %s: %w; update the node to the release that wrote it", l.Path(project.StateFile), err)
	}
	r = r.Clone()
	failure = cmp.Or(failure, Read(l, consentsFile, &r.Consents), Read(l, imagesFile, &r.Images))
	failure = cmp.Or(failure, readEach(l, dataPrefix, r.Data), readEach(l, volumesPrefix, r.Volumes))
	r.stored = r.files()
	return r, failure
}

func readEach[T Data | Volumes](l projectdir.Local, prefix string, into map[string]T) error {
	entries, err := os.ReadDir(l.Path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if service, matches := strings.CutPrefix(entry.Name(), prefix); matches {
			var value T
			err = cmp.Or(err, Read(l, entry.Name(), &value))
			into[service] = value
		}
	}
	return err
}

// dataFiles returns the content of the files that say where the data is, by name.
func (r Record) dataFiles() map[string]string {
	files := map[string]string{}
	for service, d := range r.Data {
		files[dataPrefix+service] = string(spec.Encode(d))
	}
	for service, volumes := range r.Volumes {
		if volumes != nil {
			files[volumesPrefix+service] = string(spec.Encode(volumes))
		}
	}
	return files
}

func (r Record) files() map[string]string {
	files := r.dataFiles()
	files[project.StateFile] = string(spec.Encode(r))
	files[consentsFile] = string(spec.Encode(r.Consents))
	files[imagesFile] = string(spec.Encode(r.Images))
	return files
}

// Save writes what has changed since Load. The caller has project.TurnLock. Each file is replaced atomically,
// and nothing that depends on a change begins before all are.
func (r Record) Save(l projectdir.Local) error { return r.save(l, r.files()) }

// SaveData writes only where the services keep their data. It needs no lock, because the next observation corrects that.
func (r Record) SaveData(l projectdir.Local) error { return r.save(l, r.dataFiles()) }

func (r Record) save(l projectdir.Local, files map[string]string) error {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(files))) { // anonymous volumes BEFORE the places that count on them
		if files[name] == r.stored[name] {
			continue
		}
		if err := Write(l, name, []byte(files[name])); err != nil {
			return fmt.Errorf("cannot record the state of the project: %w", err)
		}
		r.stored[name] = files[name]
	}
	return nil
}
