package project

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"math"
	"slices"
)

// Inputs are what a deploy has read besides the main Compose files and the Files of its services. They are in
// Manifest.Source, which no node gets. See docs/adr/0204-exporting-a-project.md.
//
// A path has slashes. It is relative to the project's directory, unless the project has it as an absolute one.
type Inputs struct {
	// Variables has those of the shell and of the env file that the project uses, and no others.
	Variables map[string]string `json:"variables,omitempty"`
	Profiles  []string          `json:"profiles,omitempty"`
	// EnvFile is the path from which a deploy without options takes its variables.
	EnvFile string `json:"envFile"`
	// EnvFileSuffices says that this file has had all Variables.
	EnvFileSuffices bool `json:"envFileSuffices,omitempty"`
	// RefusesEnvFiles says that the project names its context or its env file, and so takes no --env-file.
	RefusesEnvFiles bool `json:"refusesEnvFiles,omitempty"`
	// Files has the included and extended files, the files of variables and labels, and the credentials of backups, by path.
	Files map[string][]byte `json:"files,omitempty"`
	// Origins has the path of each config, secret and seccomp profile, by the Path of its File.
	Origins map[string]string `json:"origins,omitempty"`
	// Builds has a hash of the section "build" of each service that has one.
	Builds map[string]string `json:"builds,omitempty"`
}

// Encode returns the form that PackSource takes.
func (i Inputs) Encode() []byte {
	text, _ := json.Marshal(i) // no field can fail
	return text
}

// PackSource returns what is stored as Manifest.Source. The inputs are in the field Extra of further, empty gzip members (RFC 1952, 2.2).
// Unpack skips those, so no release prints them with the Compose files.
func PackSource(composeFiles, inputs []byte) []byte {
	source := bytes.NewBuffer(Pack(composeFiles))
	for piece := range slices.Chunk(Pack(inputs), math.MaxUint16) {
		member := gzip.NewWriter(source)
		member.Extra = piece
		_ = member.Close() // a Buffer does not fail
	}
	return source.Bytes()
}

// ErrNoInputs says that release 0.8.0 or an earlier one has stored the Compose files, or that the inputs did not fit beside them.
var ErrNoInputs = errors.New("the revision has no record of the project's variables")

// InputsIn returns the Inputs in what is stored as Manifest.Source.
func InputsIn(source []byte) (inputs Inputs, err error) {
	errDamaged := errors.New("the record of the project's variables is damaged") // json's error may quote a value
	var packed []byte
	for rest := bytes.NewReader(source); rest.Len() > 0; {
		member, err := gzip.NewReader(rest)
		if err != nil {
			return inputs, errDamaged
		}
		member.Multistream(false)
		if _, err := io.Copy(io.Discard, io.LimitReader(member, maxUnpacked)); err != nil {
			return inputs, errDamaged
		}
		packed = append(packed, member.Extra...)
	}
	if len(packed) == 0 {
		return inputs, ErrNoInputs
	}
	text, err := Unpack(packed)
	if err != nil || json.Unmarshal(text, &inputs) != nil {
		return Inputs{}, errDamaged
	}
	return inputs, nil
}
