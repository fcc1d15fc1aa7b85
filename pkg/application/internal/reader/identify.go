package reader

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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
func readHeader(files []string) (h header, err error) {
	for _, file := range files {
		text, err := readSources([]string{file})
		if err != nil {
			return h, err
		}
		documents := yaml.NewDecoder(bytes.NewReader(text))
		for err == nil {
			var later header
			err = documents.Decode(&later)
			h.override(later, file)
		}
		if !errors.Is(err, io.EOF) {
			return h, fmt.Errorf("cannot read %s: %w", file, err)
		}
	}
	return h, nil
}

// envFiles returns those of the request, or the one that the project names.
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

// obeyHeader keeps a project that names its cluster and its variables from getting others, whatever the command.
func (r *reader) obeyHeader() (err error) {
	h, _ := readHeader(r.request.Files) // Compose has the better message
	r.request.EnvFiles, err = h.envFiles(r.request)
	if err != nil {
		return err
	}
	if name := h.Settings.Context; name != "" && name != r.request.Context {
		return fmt.Errorf("the project is for the context %s; give --context %[1]s, or change %s.%s", name, extension, contextKey)
	}
	if h.Settings.EnvFile == "" {
		return nil
	}
	own, err := dotenv.GetEnvFromFile(types.NewMapping(os.Environ()), r.request.EnvFiles)
	if err != nil {
		return nil // Compose reports it
	}
	for _, variable := range slices.Sorted(maps.Keys(own)) {
		if value, isSet := os.LookupEnv(variable); isSet && value != own[variable] {
			return fmt.Errorf("the shell's variable %s would replace that of %s; unset it, or remove it from the file", variable, h.Settings.EnvFile)
		}
	}
	return nil
}

// identify finds a project as `docker compose` does. Its Files are empty if there is none.
func identify(request project.LoadRequest) (id project.Identity, err error) {
	options := func(more ...cli.ProjectOptionsFn) (*cli.ProjectOptions, error) {
		first := []cli.ProjectOptionsFn{cli.WithWorkingDirectory(request.Dir), cli.WithOsEnv, cli.WithEnvFiles(request.EnvFiles...), cli.WithDotEnv}
		return cli.NewProjectOptions(request.Files, append(first, more...)...)
	}
	found, err := options(cli.WithConfigFileEnv, cli.WithDefaultConfigPath)
	if err != nil || len(found.ConfigPaths) == 0 {
		return id, err
	}
	request.Files = found.ConfigPaths
	h, err := readHeader(request.Files)
	if err != nil {
		return id, err
	}
	request.EnvFiles, err = h.envFiles(request)
	if err != nil {
		return id, err
	}
	found, err = options() // only now is it known where the variables are
	if err != nil {
		return id, err
	}
	name, err := template.Substitute(h.Name, found.Environment.Resolve)
	if err != nil {
		return id, err
	}
	dir, err := found.GetWorkingDir()
	name = cmp.Or(found.Environment["COMPOSE_PROJECT_NAME"], name, filepath.Base(dir))
	return project.Identity{Name: loader.NormalizeProjectName(name), Context: h.Settings.Context, Files: request.Files}, err
}
