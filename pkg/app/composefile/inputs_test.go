package composefile

import (
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/export"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// deployed reads a project with some variables in the shell, which are gone afterwards.
func deployed(t *testing.T, files, shell map[string]string, profiles ...string) project.Loaded {
	t.Helper()
	for name, value := range shell {
		t.Setenv(name, value)
	}
	_, loaded, err := read(t, files, profiles...)
	require.NoError(t, err)
	for name := range shell {
		require.NoError(t, os.Unsetenv(name))
	}
	return loaded
}

// requireExportIsSame takes the inputs through their stored form, and returns the export's directory.
func requireExportIsSame(t *testing.T, loaded project.Loaded) (string, export.Layout) {
	t.Helper()
	inputs, err := project.InputsIn(project.PackSource(loaded.Source, loaded.Inputs.Encode()))
	require.NoError(t, err)
	layout, err := export.Lay(export.Revision{Name: "shop", Source: loaded.Source, Inputs: inputs, Services: loaded.Services})
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "copy")
	_, err = layout.Write(dir)
	require.NoError(t, err)
	request := project.LoadRequest{Files: []string{filepath.Join(dir, layout.ComposeFile)}}
	if layout.EnvFile != "" {
		request.EnvFiles = []string{filepath.Join(dir, layout.EnvFile)}
	}
	if layout.NeedsOptions {
		request.Profiles = inputs.Profiles
	}
	again, err := testReader(t, request).read(t.Context())
	require.NoError(t, err)
	require.Equal(t, loaded.Services, again.Services)
	require.Equal(t, loaded.Options, again.Options)
	require.Equal(t, string(loaded.Source), string(again.Source))
	if len(inputs.Builds) > 0 {
		require.Equal(t, inputs.Builds, again.Inputs.Builds)
	}
	return dir, layout
}

func TestAnExportHasAllThatTheProjectWasReadFrom(t *testing.T) {
	loaded := deployed(t, map[string]string{
		"compose.yaml": `
include: [db/compose.yaml]
x-corebox: {selector: "role=${ROLE}"}
services:
  web: # a comment stays
    extends: {file: common.yaml, service: base}
    build: {context: ./src, args: [VERSION]}
    command: serve --key ${KEY} --price $$5
    mem_limit: ${MEMORY}
    env_file: [web.env, {path: absent.env, required: false}]
    label_file: web.labels
    environment: {FROM_CI: , LITERAL: as-written}
    volumes: ["${WWW}:/www:ro", ../shared.conf:/shared.conf, ./uploads:/uploads]
    secrets: [file, variable]
    configs: [settings]
    security_opt: [seccomp=profile.json]
  debug: {image: debug, profiles: [debug]}
  unused: {image: unused, profiles: [other]}
secrets: {file: {file: private/token}, variable: {environment: TOKEN}}
configs: {settings: {file: etc/settings.ini}}`,
		".env":    "KEY='pa$sword'\nUNUSED=of-nobody\nMEMORY=64m\nWWW=./www\nROLE=web\nOUTER=outer\nVERSION=7\n",
		"web.env": "A=${OUTER}-x\n", "web.labels": "a=b\n", "private/token": "of-a-file\n", "etc/settings.ini": "x", "profile.json": "{}",
		"www/index.html": "x", "www/empty/": "", "../shared.conf": "x", "common.yaml": "services: {base: {image: web, user: '5'}}", "src/Dockerfile": "x",
		"db/compose.yaml": "services: {db: {image: db, environment: {P: '${P}'}, volumes: [./init.sql:/init.sql]}}", "db/.env": "P=of-the-include", "db/init.sql": "x",
	}, map[string]string{"FROM_CI": "of-the-shell", "TOKEN": "t$o'k\"en\\", "OF_NOBODY": "of-nobody"}, "debug")
	require.NotContains(t, string(loaded.Inputs.Encode()), "of-nobody")
	require.NotContains(t, loaded.Inputs.Files, ".env")
	dir, layout := requireExportIsSame(t, loaded)
	require.Equal(t, "shop", layout.Dir)
	require.Empty(t, layout.EnvFile)
	require.False(t, layout.NeedsOptions)
	for name, mode := range map[string]fs.FileMode{".": 0o700, "shop/.env": 0o600, "shop/web.env": 0o600, "shop/db/.env": 0o600, "shop/www/index.html": 0o644} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm(), name)
	}
}

func TestAnExportAddsNothingToWhatAContainerSees(t *testing.T) {
	for title, c := range map[string]struct {
		keys, envFile string
		shell         map[string]string
		extra         string
	}{
		"the env file is an env_file":    {keys: "env_file: .env", envFile: "TAG=1\nOTHER=2\n"},
		"and the shell has more":         {keys: "env_file: .env", envFile: "OTHER=2\n", shell: map[string]string{"TAG": "1"}, extra: "deploy.env"},
		"and the shell has another":      {keys: "env_file: .env", envFile: "TAG=2\n", shell: map[string]string{"TAG": "1"}, extra: "deploy.env"},
		"the directory is mounted":       {keys: "volumes: ['.:/app:ro']", envFile: "TAG=1\n"},
		"and it has no env file":         {keys: "volumes: ['.:/app:ro']", shell: map[string]string{"TAG": "1"}, extra: "deploy.env"},
		"an absent env_file stays so":    {keys: "env_file: [{path: .env, required: false}]", shell: map[string]string{"TAG": "1"}, extra: "deploy.env"},
		"the variable is from the shell": {keys: "init: true", shell: map[string]string{"TAG": "1"}},
	} {
		t.Run(title, func(t *testing.T) {
			files := map[string]string{"compose.yaml": "services: {web: {image: 'web:${TAG}', " + c.keys + "}}"}
			if c.envFile != "" {
				files[".env"] = c.envFile
			}
			_, layout := requireExportIsSame(t, deployed(t, files, c.shell))
			require.Equal(t, c.extra, layout.EnvFile)
		})
	}
}

func TestAnExportKeepsEveryValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"$", "$$", "${A}", "'", `"`, `\`, `\n`, `\$`, `\0123`, "\n", "\r", "\t", " ", " #", "=", "`", "a", "ü"}
	shell, names := map[string]string{}, []string{}
	for i := range 300 {
		name := "V" + strings.Repeat("X", i)
		for range random.IntN(6) {
			shell[name] += pieces[random.IntN(len(pieces))]
		}
		names = append(names, name)
	}
	requireExportIsSame(t, deployed(t, map[string]string{"compose.yaml": "services: {web: {image: web, environment: [" + strings.Join(names, ", ") + "]}}"}, shell))
}

func TestARevisionWithoutInputsIsExportedFromItsDefinitions(t *testing.T) {
	loaded := deployed(t, map[string]string{
		"compose.yaml": `
x-shared: &shared {URL: "postgres://${DB_USER:-app}:${PASSWORD}@db/$$x"}
services:
  web: {image: web, env_file: [web.env], environment: {<<: *shared, PASSED: }, secrets: [file], profiles: [all]}
  db: {image: db, environment: ["PASSWORD=${PASSWORD}"], secrets: [variable]}
secrets: {file: {file: ./private/token}, variable: {environment: TOKEN}}`,
		".env": "PASSWORD='pa$s@db/w:ord'\nPASSED=on\nTOKEN=t\n", "web.env": "A='$1'\n", "private/token": "x",
	}, nil, "all")
	loaded.Inputs = export.GuessInputs(loaded.Source, loaded.Services)
	requireExportIsSame(t, loaded)
}

func TestABuiltServiceNeedsItsSourceOnlyToChange(t *testing.T) {
	built := project.Image{Name: "shop-web", Pinned: "corebox.localhost/shop:" + strings.Repeat("0", 32), Blobs: []project.Blob{{Digest: strings.Repeat("0", 64)}}}
	builds := deployed(t, map[string]string{"compose.yaml": "services: {web: {build: {context: ., target: a}}}", "Dockerfile": "x"}, nil).Inputs.Builds
	load := func(service string, earlier map[string]project.Image) (project.Loaded, error) {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		require.NoError(t, os.WriteFile(file, []byte("services: {web: "+service+"}"), 0o600))
		return testReader(t, project.LoadRequest{Files: []string{file}, Earlier: earlier, Builds: builds}).load(t.Context(), io.Discard)
	}
	earlier := map[string]project.Image{"web": built}
	loaded, err := load("{build: {context: ., target: a}, environment: [A=b]}", earlier)
	require.NoError(t, err)
	require.Equal(t, []project.Image{built}, loaded.Services[0].Images)
	_, err = load("{build: {context: ., target: b}}", earlier)
	require.ErrorContains(t, err, "its section build has changed")
	_, err = load("{build: {context: ., target: a}}", nil)
	require.ErrorContains(t, err, "cannot build web")
}
