package composefile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/loader"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/standin"
)

// This file reads what has to be known BEFORE a project's variables are: its files, its name, its cluster and its env file.

const (
	contextKey = "context"
	envFileKey = "env-file"
)

// A header has the top-level keys of a project as they are written. Later files win.
type header struct {
	Name     string
	Settings struct {
		Context string
		EnvFile string `yaml:"env-file"`
	} `yaml:"x-corebox"`

	mixedBy string // a file that pairs a context with the env file of another
}

// override applies a later document.
func (h *header) override(later header, file string) {
	old, own := h.Settings, later.Settings
	h.Name = cmp.Or(later.Name, h.Name)
	h.Settings.Context, h.Settings.EnvFile = cmp.Or(own.Context, old.Context), cmp.Or(own.EnvFile, old.EnvFile)
	wasPair, namesBoth := old.Context != "" && old.EnvFile != "", own.Context != "" && own.EnvFile != ""
	if wasPair && h.Settings != old && !namesBoth {
		h.mixedBy = file
	}
}

// readHeader returns what it has read so far with an error.
func readHeader(files []*source) (h header, err error) {
	for _, file := range files {
		for _, document := range file.documents {
			var later header
			err = cmp.Or(err, document.Decode(&later))
			h.override(later, file.name)
		}
		if err := cmp.Or(err, file.syntax); err != nil {
			return h, fmt.Errorf("cannot read %s: %w", file.name, err)
		}
	}
	return h, nil
}

// envFiles returns the env files of the request, or the file that the project names.
func (h header) envFiles(request project.LoadRequest) ([]string, error) {
	named := h.Settings.EnvFile
	if strings.Contains(named+h.Settings.Context, "$") {
		return nil, fmt.Errorf("%s.%s and %s cannot have variables; give each cluster an override file that names both", extension, contextKey, envFileKey)
	}
	if h.mixedBy != "" {
		return nil, fmt.Errorf("%s changes only one of %s.%s and %s, so one cluster would get the variables of another; name both there", h.mixedBy, extension, contextKey, envFileKey)
	}
	if named == "" && h.Settings.Context != "" && len(request.EnvFiles) > 0 {
		return nil, fmt.Errorf("the project is for the context %s; name that cluster's variables in %s.%s, and leave --env-file out", h.Settings.Context, extension, envFileKey)
	}
	if named == "" {
		return request.EnvFiles, nil
	}
	if len(request.EnvFiles) > 0 {
		return nil, fmt.Errorf("the project takes its variables from %s; leave --env-file out, or add an override file with another %s.%s and %s", named, extension, envFileKey, contextKey)
	}
	if !filepath.IsAbs(named) {
		named = filepath.Join(cmp.Or(request.Dir, filepath.Dir(request.Files[0])), named)
	}
	return []string{named}, nil
}

// obeyHeader returns options with the project's variables. It keeps a project that names its cluster and its variables
// from getting another cluster or other variables, whatever the command.
func (r *reader) obeyHeader(ctx context.Context, files []*source) (options *cli.ProjectOptions, err error) {
	h, _ := readHeader(files) // Compose has the better message
	hasOwnEnvFiles := len(r.request.EnvFiles) > 0
	r.request.EnvFiles, err = h.envFiles(r.request)
	if err != nil {
		return nil, err
	}
	if name := h.Settings.Context; name != "" && name != r.request.Context && !r.request.IsOffline {
		return nil, fmt.Errorf("the project is for the context %s; give --context %[1]s, or change %s.%s", name, extension, contextKey)
	}
	options, own, err := r.findVariables(ctx)
	r.trail.header = h
	if !hasOwnEnvFiles {
		r.trail.ofEnvFile = own
	}
	if err != nil || h.Settings.EnvFile == "" {
		return options, err
	}
	for _, variable := range slices.Sorted(maps.Keys(own)) {
		if value, isSet := os.LookupEnv(variable); isSet && value != own[variable] {
			return nil, fmt.Errorf("the shell's variable %s would replace that of %s; unset it, or remove it from the file", variable, h.Settings.EnvFile)
		}
	}
	return options, nil
}

// identify finds a project as `docker compose` does. Its Files are empty if there is no project.
func (r *reader) identify(ctx context.Context) (id project.Identity, err error) {
	found, _, err := r.findVariables(ctx)
	if err != nil {
		return id, err
	}
	if err := cli.WithConfigFileEnv(found); err != nil {
		return id, err
	}
	if err := cli.WithDefaultConfigPath(found); err != nil || len(found.ConfigPaths) == 0 {
		return id, err
	}
	r.request.Files = found.ConfigPaths
	files, err := r.readMainFiles()
	if err != nil {
		return id, err
	}
	for _, file := range files {
		for _, e := range file.entries {
			if err := r.sources.checkExtension(e); err != nil && len(e.parent) == 0 { // it may name another cluster
				return id, err
			}
		}
	}
	h, err := readHeader(files)
	if err != nil {
		return id, err
	}
	r.request.EnvFiles, err = h.envFiles(r.request)
	if err != nil {
		return id, err
	}
	found, own, err := r.findVariables(ctx) // only now is it known where the variables are
	if err != nil {
		return id, err
	}
	name, err := r.substitute(h.Name, found.Environment.Resolve)
	if err != nil {
		return id, err
	}
	if r.request.Checkout == nil { // in a directory of configs, the shell would give all projects one name
		own = found.Environment
	}
	name = cmp.Or(own["COMPOSE_PROJECT_NAME"], name)
	dir, err := found.GetWorkingDir()
	id = project.Identity{Context: h.Settings.Context, Files: r.request.Files, IsNamed: name != "" && standin.CheckSecret([]byte(name)) == nil}
	id.Name = loader.NormalizeProjectName(cmp.Or(name, filepath.Base(dir)))
	return id, err
}
