package project

import (
	"encoding/json"
	"errors"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

// Inputs are what a deploy has read besides the main Compose files and the Files of its services. They are in
// Manifest.Source, which no node gets. See docs/adr/0063-compose-groups.md.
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
	// ByHand is set if the project was read from a followed repository.
	ByHand *HandInputs `json:"byHand,omitempty"`
}

// Encode returns the form that PackSource takes.
func (i Inputs) Encode() []byte { return encode(i) }

// PackSource returns what Manifest.Source names. Unpack returns only the Compose files.
func PackSource(composeFiles, inputs []byte) []byte {
	return codec.AppendInputs(Pack(composeFiles), Pack(inputs))
}

// ErrNoInputs says that the Compose files were stored without the inputs, as when those did not fit beside them.
var ErrNoInputs = errors.New("the revision has no record of the project's variables")

// InputsIn returns the Inputs in what is stored as Manifest.Source.
func InputsIn(source []byte) (inputs Inputs, err error) {
	errDamaged := errors.New("the record of the project's variables is damaged") // json's error may quote a value
	packed, err := codec.InputsIn(source, maxUnpacked)
	if err != nil {
		return inputs, errDamaged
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
