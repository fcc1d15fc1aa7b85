package composefile

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file records what a project is read from, so that `appctl export` can write it again.

// A trail has what the reader has used so far. Its paths are those of this host.
type trail struct {
	header    header
	ofEnvFile types.Mapping     // the variables of the file that a deploy without options reads, if this one has read it
	variables map[string]bool   // the names that were looked up
	files     map[string][]byte // by path
	origins   map[string]string // see project.Inputs
	absolute  map[string]bool   // the paths that the project does not have relative to its directory
}

func newTrail() trail {
	return trail{variables: map[string]bool{}, files: map[string][]byte{}, origins: map[string]string{}, absolute: map[string]bool{}}
}

func (r *reader) noteVariable(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trail.variables[name] = true
}

// noteWritten takes a path as the project has it, and as it is on this host.
func (t trail) noteWritten(written, resolved string) {
	if filepath.IsAbs(written) || strings.HasPrefix(written, "~") {
		t.absolute[resolved] = true
	}
}

// noteOrigin takes the Path of a project.File that does not say where the file is from.
func (t trail) noteOrigin(name, written, resolved string) {
	t.noteWritten(written, resolved)
	t.origins[name] = resolved
}

// inputs comes AFTER the services are read.
func (r *reader) inputs() project.Inputs {
	settings := r.trail.header.Settings
	inputs := project.Inputs{
		EnvFile: ".env", EnvFileSuffices: true, RefusesEnvFiles: settings.Context != "" || settings.EnvFile != "",
		Variables: map[string]string{}, Files: map[string][]byte{}, Origins: map[string]string{}, Builds: map[string]string{},
		Profiles: slices.DeleteFunc(slices.Clone(r.project.Profiles), func(profile string) bool { return profile == "" }),
	}
	if settings.EnvFile != "" {
		inputs.EnvFile = filepath.ToSlash(filepath.Clean(settings.EnvFile))
	}
	if r.request.Checkout.IsOnReplica() {
		inputs.ByHand = &r.request.Checkout.ByHand
	}
	r.notePassedVariables()
	for name := range r.trail.variables {
		value, isSet := r.project.Environment[name]
		if !isSet || isPublic(name) {
			continue
		}
		inputs.Variables[name] = value
		if inFile, exists := r.trail.ofEnvFile[name]; !exists || inFile != value {
			inputs.EnvFileSuffices = false
		}
	}
	for _, s := range r.written.Services {
		for _, file := range append(required(s.LabelFiles), s.EnvFiles...) {
			r.trail.noteWritten(file.Path, file.Path)
		}
		if s.Build != nil {
			inputs.Builds[s.Name] = r.buildHash(s.Name)
		}
	}
	for _, s := range r.sources.files {
		if s.role != mainFile {
			inputs.Files[r.pathInProject(s.name)] = s.text
		}
	}
	for name, text := range r.trail.files {
		if name != os.DevNull {
			inputs.Files[r.pathInProject(name)] = text
		}
	}
	for name, origin := range r.trail.origins {
		inputs.Origins[name] = r.pathInProject(origin)
	}
	return inputs
}

// notePassedVariables adds the variables that the project names without a $.
func (r *reader) notePassedVariables() {
	for _, e := range r.sources.entries() {
		isInList := len(e.parent) > 0 && slices.Contains([]string{"environment", "args"}, e.parent[len(e.parent)-1])
		switch {
		case isInList && e.key == "", e.key == "environment": // the latter is of a config or a secret
			r.noteVariable(e.value.Value)
		case isInList && e.value.Tag == "!!null":
			r.noteVariable(e.key)
		}
	}
}

func (r *reader) pathInProject(name string) string {
	isAbsolute := r.trail.absolute[name]
	name, _ = filepath.Abs(name) // Compose has found the working directory
	relative, err := filepath.Rel(r.project.WorkingDir, name)
	if err != nil || isAbsolute {
		return filepath.ToSlash(name)
	}
	return filepath.ToSlash(relative)
}

// buildHash is the same wherever the project's directory is.
func (r *reader) buildHash(service string) string {
	text, _ := json.Marshal(r.written.Services[service].Build) // it was YAML before
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
